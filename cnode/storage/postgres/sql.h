// Statements, their results, and the connection that carries them to a PostgreSQL server.
//
// Parameters are always bound. Both they and the results are in PostgreSQL's binary format.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace supervisorring::sql {

// The object ids of PostgreSQL's built-in types.
enum class Type : std::uint16_t {
  boolean = 16,
  bytea = 17,
  bigint = 20,
  text = 25,
  bytea_array = 1001,
};

struct Parameter {
  Type type;
  std::string value;
};

Parameter boolean(bool);
Parameter bigint(std::int64_t);
Parameter bytea(std::string);
Parameter text(std::string);
Parameter bytea_array(const std::vector<std::string_view>&);

struct Statement {
  const char* text;  // a constant, since its address names the prepared statement
  std::vector<Parameter> parameters = {};
};
using Transaction = std::vector<Statement>;

// After this statement, which takes no parameters, all transactions of the connection read one
// snapshot. Once one of them has failed, all do.
inline constexpr const char* kBeginSnapshot = "begin isolation level repeatable read, read only";
// After this one, they are parts of one transaction, which takes effect with kCommitParts.
inline constexpr const char *kBeginParts = "begin isolation level read committed, read write",
                            *kCommitParts = "commit";
inline bool begins_long_transaction(const Statement& statement) {
  const std::string_view text = statement.text;
  return text == kBeginSnapshot || text == kBeginParts;
}

// A missing column reads as NULL, and NULL as false, 0 or no bytes.
struct Row {
  std::vector<std::optional<std::string>> columns;

  bool is_null(std::size_t i) const { return i >= columns.size() || !columns[i]; }
  std::string_view bytes(std::size_t i) const {
    return is_null(i) ? std::string_view() : *columns[i];
  }
  bool boolean(std::size_t i) const { return bytes(i) == "\1"; }
  std::int64_t bigint(std::size_t i) const;
};
using Rows = std::vector<Row>;
using Results = std::vector<Rows>;  // one for each statement

// The connection is to a server that takes writes.
struct Opened {
  bool is_pooled = false;  // Other clients may use the server's session between two transactions.
};
struct Committed {
  Results results;
};
// The transaction was rolled back, and the connection stays open.
struct Aborted {
  std::size_t statement;
  std::string code, why;  // the code is the SQLSTATE
};
// The connection is closed. An open transaction may have committed.
struct Lost {
  std::string why;
};
// The payloads of other sessions' notifications.
struct Notified {
  std::vector<std::string> payloads;
};
using Event = std::variant<Opened, Committed, Aborted, Lost, Notified>;

// It has one transaction open at a time, which ends with Committed, Aborted or Lost.
class Connection {
 public:
  virtual ~Connection() = default;
  // Ends with Opened or Lost. REQUIRES: it is closed.
  virtual void open() = 0;
  // Does nothing if the connection has been lost.
  virtual void execute(Transaction) = 0;
  virtual void close() = 0;
};

}  // namespace supervisorring::sql
