// StoreClient: the requests of api/data/backup.h, as the commands send them. Each method throws
// admin::Refusal if the node refuses or does not answer.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <utility>

#include "program/cli/admin_client.h"

namespace supervisorring {

class StoreClient {
 public:
  // It connects at the first request. `out` gets the lines about progress.
  StoreClient(AdminOptions options, std::ostream& out) : options_(std::move(options)), out_(out) {}
  StoreClient(AdminClient client, std::ostream& out)
      : options_(client.options()), out_(out), client_(std::move(client)) {}

  AdminClient& connection();
  // After a timeout, this keeps the late answer from passing for that of the next request.
  void disconnect() { client_.reset(); }
  Term ask(const Term& request) { return ask(request, patience()); }
  // Repeats the request while the answer is {wait, Text}, but only for so long.
  Term poll(const Term& request, std::chrono::milliseconds within);
  Term complete(const Term& request);
  std::chrono::milliseconds patience() const {
    return std::max<std::chrono::milliseconds>(std::chrono::seconds(30), options_.timeout);
  }

  // Returns the number of records that the cluster has skipped, and passes each to `on_skip`.
  std::size_t import(const Term& records, bool overwrites,
                     const std::function<void(const Term& record)>& on_skip);
  // Passes each page of the snapshot to `take`, and returns its epoch.
  Term export_pages(Term cursor, const std::function<void(const Term& records)>& take);
  // Returns {Bytes, [SideRow]} of one instant, or [] if nothing is saved.
  Term read_with_rows(const Term& supervisor, const Term& id, bool are_many);
  void reserve_epochs(std::int64_t epoch);
  // Returns when the children whose states were replaced have ended.
  void restart_stale();
  // Returns when the servers on demand of that scope have ended.
  void stop_servers(const Term& scope);
  // Returns when no member handles a timer or message any more.
  void pause_deliveries();
  void tell_progress(const std::string& done, const std::string& total);

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kProgressInterval{2};

  Term ask(const Term& request, std::chrono::milliseconds timeout);
  Term ask_to_import(const Term& request);
  // Returns ok, skipped or {wait, Text}.
  Term import_in_pieces(const Term& record, bool overwrites);

  const AdminOptions options_;
  std::ostream& out_;
  std::optional<AdminClient> client_;
  Clock::time_point next_line_ = Clock::now() + kProgressInterval;
};

}  // namespace supervisorring
