// AdminClient: what the commands that ask a running node share. It connects, calls the functions
// of `supervisorring`, and has the texts for their refusals.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "program/cli/ei_client.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {
namespace admin {

// A command fails by throwing this. main.cpp prints it, and exits with its status.
struct Refusal {
  ExitStatus status;
  std::string why;
};

template <class T>
T value_or_refuse(ExitStatus status, Result<T> result) {
  if (!result) throw Refusal{status, result.error()};
  return std::move(result).value();
}

// Returns why the application of a BEAM exits, or [] if it does not.
Term exit_reason(const Term& answer);
// A BEAM goes on when its member has left, and its application says so.
bool has_left(const Term& status);
// With {badrpc, _}, the node runs something else, or an older version of this library.
void refuse_badrpc(const Term& answer, const std::string& function);
Refusal as_it_says(const Term& why);
std::string why_not_done(const Term& answer);

// Throws Refusal if the text is no name.
Term supervisor_named(const std::string& text);

// These are the answers of api/admin/resolve_id.h.
enum class Presence : std::uint8_t { ok, unowned, unknown, unlisted, unavailable, absent };
struct TypedId {
  Term id;
  Presence presence;
};
void require_existing(const TypedId&, const Term& supervisor, const std::string& text);
Refusal no_such_id(const Term& supervisor, const std::string& text);

}  // namespace admin

struct AdminOptions {
  std::string name;         // of the node
  std::string cookie_file;  // as `run` takes it
  std::string tls;          // so, too
  std::uint16_t epmd_port = 0;
  std::uint16_t node_port = 0;
  std::chrono::milliseconds timeout{5000};
};

// Its functions throw admin::Refusal if the node does not answer, except for try_request().
class AdminClient : public EiClient {
 public:
  using Timeout = std::optional<std::chrono::milliseconds>;  // nullopt: that of the options

  explicit AdminClient(const AdminOptions&);
  // The requests may contain this term, and create none of its atoms on the node.
  AdminClient(const AdminOptions&, const Term& typed);

  const AdminOptions& options() const { return options_; }

  // These two return whatever the node answers.
  Result<Term> try_request(const std::string& function, const std::vector<Term>& arguments,
                           Timeout = {});
  Term request(const std::string& function, const std::vector<Term>& arguments, Timeout = {});
  // These two also throw if the answer is {error, Why}.
  Term ask(const std::string& function, const std::vector<Term>& arguments, Timeout = {});
  Term ask(const std::string& function, const std::vector<Term>& arguments,
           const std::function<admin::Refusal(const Term& why)>& why_not, Timeout = {});
  // Throws if the answer says that the node does not run the supervisor.
  void require_supervisor(const Term& answer, const Term& supervisor) const;

  // Returns the id that the text means. Throws if it is ambiguous.
  admin::TypedId identify(const Term& supervisor, const std::string& text);
  // The same, and also throws if there is no such server, or the store cannot tell.
  admin::TypedId existing_id(const Term& supervisor, const std::string& text);

 private:
  void avoid_new_atoms(const Term& typed);

  AdminOptions options_;
};

}  // namespace supervisorring
