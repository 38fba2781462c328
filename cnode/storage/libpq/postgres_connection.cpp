#include "storage/libpq/postgres_connection.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include <deque>
#include <set>
#include <thread>
#include <unordered_map>

#include "storage/libpq/libpq.h"

namespace supervisorring {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

// A server that is silent for this long, while an answer is due, counts as lost.
constexpr std::chrono::seconds kLongestSilence{10};
constexpr int kBinaryFormat = 1;
// A pooler tells its clients a process id of its own, and may remember that a primary was a
// standby.
constexpr const char* kProbe =
    "select pg_backend_pid()::bigint, current_setting('transaction_read_only') = 'on'";
// The index of a statement that the connection adds.
constexpr std::size_t kOwnStatement = SIZE_MAX;

// libpq's messages have several lines, and end with a line break.
std::string one_line(const char* message) {
  std::string line;
  for (const char* at = message; *at != '\0'; ++at) {
    const bool is_space = *at == '\n' || *at == '\t' || *at == ' ';
    if (!is_space || (!line.empty() && line.back() != ' ')) line += is_space ? ' ' : *at;
  }
  if (line.ends_with(' ')) line.pop_back();
  return line;
}

class PostgresConnection final : public sql::Connection {
 public:
  PostgresConnection(const Libpq& pq, PostgresUrl url, SqlEventHandler handler)
      : pq_(pq), url_(std::move(url)), handler_(std::move(handler)) {}
  ~PostgresConnection() override {
    io_.stop();
    thread_.join();
    disconnect();
  }

  void open() override {
    asio::post(io_, [this] {
      untried_hosts_ = url_.hosts.size();
      addresses_.clear();
      failures_.clear();
      connect_next();
    });
  }
  void execute(sql::Transaction transaction) override {
    asio::post(io_, [this, transaction = std::move(transaction)] {
      if (is_open_) send(transaction);
    });
  }
  void close() override {
    asio::post(io_, [this] { disconnect(); });
  }

 private:
  using Wait = asio::posix::stream_descriptor::wait_type;
  using Step = void (PostgresConnection::*)();
  // A command in the pipeline.
  struct Command {
    std::size_t statement;
    const char* prepares;  // null: it executes the statement
  };
  struct Prepared {
    std::string name;
    bool exists = false, is_sent = false;
  };

  void connect_next();
  void resolve();
  bool connect(const std::string& address);
  void probed(const sql::Row&);
  void poll_connection();
  void send(const sql::Transaction&);
  bool send(const sql::Statement&, std::size_t index);
  void flush();
  void read();
  bool has_decrypted_input() const;
  bool take_results();
  void take_notifications();
  void take(PGresult*);
  void finish();
  void roll_back();
  void await(Wait, Step);
  void expect_answer(std::chrono::seconds within = kLongestSilence);
  void fail(std::string why);
  void fail() { fail(one_line(pq_.PQerrorMessage(connection_))); }
  void disconnect();

  const Libpq pq_;
  const PostgresUrl url_;
  const SqlEventHandler handler_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::posix::stream_descriptor socket_{io_};  // libpq owns the descriptor
  asio::steady_timer silence_{io_};
  PGconn* connection_ = nullptr;
  std::uint64_t connections_ = 0;             // tells the handlers of an earlier one
  std::size_t host_ = 0, untried_hosts_ = 0;  // The host that has worked last is tried first.
  std::deque<std::string> addresses_;         // those of that host that are still to be tried
  std::set<std::string> failures_;
  bool is_open_ = false, is_pooled_ = false;
  bool is_unreplicated_ = false;  // Somebody has cancelled a commit's wait for the standby.
  std::unordered_map<const char*, Prepared> prepared_;
  std::deque<Command> commands_;
  bool in_transaction_ = false, in_long_transaction_ = false;
  bool has_begun_ = false;  // with BEGIN, so an error needs a ROLLBACK
  sql::Results results_;
  std::optional<sql::Aborted> aborted_;
  std::thread thread_{[this] { io_.run(); }};
};

// ---- connecting ------------------------------------------------------------------------------

void PostgresConnection::connect_next() {
  if (addresses_.empty() && untried_hosts_ == 0) {
    std::string why;
    for (const std::string& each : failures_) why += (why.empty() ? "" : "; ") + each;
    return handler_(sql::Lost{std::move(why)});
  }
  if (addresses_.empty()) {
    --untried_hosts_;
    resolve();
  }
  if (!connect(addresses_.front())) return fail();
  socket_.assign(pq_.PQsocket(connection_));
  expect_answer(url_.connect_timeout);
  await(Wait::wait_write, &PostgresConnection::poll_connection);
}

// libpq reports a name that cannot be resolved.
void PostgresConnection::resolve() {
  const PostgresUrl::Host& host = url_.hosts[host_];
  error_code ignored;
  if (host.address.empty() && !host.name.empty() && !host.name.starts_with('/'))
    for (const auto& entry :
         tcp::resolver(io_).resolve(host.name, "0", tcp::resolver::numeric_service, ignored))
      addresses_.push_back(entry.endpoint().address().to_string());
  if (addresses_.empty()) addresses_.push_back(host.address);
}

bool PostgresConnection::connect(const std::string& address) {
  const PostgresUrl::Host& host = url_.hosts[host_];
  auto parameters = url_.parameters;
  parameters.insert({{"host", host.name},
                     {"hostaddr", address},
                     {"port", host.port},
                     {"fallback_application_name", "supervisorring"}});
  parameters["client_encoding"] = "UTF8";
  // The environment or a service file may name several hosts.
  if (host.name.empty()) parameters["target_session_attrs"] = "read-write";
  std::vector<const char*> keys, values;
  for (const auto& [key, value] : parameters) {
    keys.push_back(key.c_str());
    values.push_back(value.c_str());
  }
  keys.push_back(nullptr);
  values.push_back(nullptr);
  connection_ = pq_.PQconnectStartParams(keys.data(), values.data(), 0);
  const auto notice = [](void* self, const char* text) {
    if (std::string_view(text).contains("synchronous replication"))
      static_cast<PostgresConnection*>(self)->is_unreplicated_ = true;
  };
  pq_.PQsetNoticeProcessor(connection_, notice, this);
  return pq_.PQstatus(connection_) != CONNECTION_BAD;
}

// libpq may replace its socket at each step.
void PostgresConnection::poll_connection() {
  socket_.release();
  const auto mode = url_.parameters.find("sslmode");
  const bool verifies = pq_.PQstatus(connection_) == CONNECTION_SSL_STARTUP &&
                        mode != url_.parameters.end() && mode->second.starts_with("verify");
  const PostgresPollingStatusType status = pq_.PQconnectPoll(connection_);
  if (status == PGRES_POLLING_FAILED && verifies)
    return fail(one_line(pq_.PQerrorMessage(connection_)) +
                "; if the certificate is refused, name its authority's file with sslrootcert in "
                "the URL, or add sslmode=require to encrypt without verifying");
  if (status == PGRES_POLLING_FAILED) return fail();
  socket_.assign(pq_.PQsocket(connection_));
  if (status != PGRES_POLLING_OK)
    return await(status == PGRES_POLLING_READING ? Wait::wait_read : Wait::wait_write,
                 &PostgresConnection::poll_connection);
  if (pq_.PQsetnonblocking(connection_, 1) != 0 || pq_.PQenterPipelineMode(connection_) != 1)
    return fail();
  await(Wait::wait_read, &PostgresConnection::read);
  send(sql::Transaction{{kProbe}});
}

void PostgresConnection::probed(const sql::Row& row) {
  if (row.boolean(1)) return fail("the server is read-only");
  is_open_ = true;
  is_pooled_ = row.bigint(0) != pq_.PQbackendPID(connection_);
  handler_(sql::Opened{is_pooled_});
}

void PostgresConnection::await(Wait what, Step step) {
  socket_.async_wait(what, [this, step, number = connections_](const error_code& error) {
    if (!error && number == connections_) (this->*step)();
  });
}

void PostgresConnection::expect_answer(std::chrono::seconds within) {
  silence_.expires_after(within);
  silence_.async_wait([this, within, number = connections_](const error_code& error) {
    if (error || number != connections_ || silence_.expiry() > std::chrono::steady_clock::now())
      return;
    if (is_open_) host_ = (host_ + 1) % url_.hosts.size();
    fail("the server has not answered for " + std::to_string(within.count()) + " s");
  });
}

void PostgresConnection::fail(std::string why) {
  if (aborted_) why = aborted_->why;
  const bool was_open = is_open_;
  disconnect();
  if (was_open) return handler_(sql::Lost{std::move(why)});
  failures_.insert(url_.hosts.size() > 1 ? "host " + std::to_string(host_ + 1) + ": " + why : why);
  addresses_.pop_front();
  if (addresses_.empty()) host_ = (host_ + 1) % url_.hosts.size();
  asio::post(io_, [this, number = connections_] {
    if (number == connections_) connect_next();
  });
}

void PostgresConnection::disconnect() {
  ++connections_;
  silence_.cancel();
  if (socket_.is_open()) socket_.release();
  pq_.PQfinish(std::exchange(connection_, nullptr));
  prepared_.clear();
  commands_.clear();
  aborted_.reset();
  in_transaction_ = in_long_transaction_ = is_open_ = is_pooled_ = is_unreplicated_ = false;
}

// ---- sending ---------------------------------------------------------------------------------

// All that precedes one synchronization point of a pipeline is one transaction. Behind a pooler,
// only BEGIN can set its isolation level.
void PostgresConnection::send(const sql::Transaction& transaction) {
  in_transaction_ = true;
  if (!transaction.empty() && sql::begins_long_transaction(transaction.front()))
    in_long_transaction_ = true;
  has_begun_ = is_pooled_ && !in_long_transaction_;
  results_.assign(transaction.size(), {});
  if (has_begun_ && !send({"begin isolation level read committed"}, kOwnStatement)) return fail();
  for (std::size_t i = 0; i < transaction.size(); ++i)
    if (!send(transaction[i], i)) return fail();
  if (has_begun_ && !send({"commit"}, kOwnStatement)) return fail();
  if (pq_.PQpipelineSync(connection_) != 1) return fail();
  flush();
}

bool PostgresConnection::send(const sql::Statement& statement, std::size_t index) {
  std::vector<Oid> types;
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const sql::Parameter& parameter : statement.parameters) {
    types.push_back(static_cast<Oid>(parameter.type));
    values.push_back(parameter.value.data());
    lengths.push_back(static_cast<int>(parameter.value.size()));
  }
  const int count = static_cast<int>(types.size());
  const std::vector<int> formats(types.size(), kBinaryFormat);
  if (is_pooled_ || !is_open_) {
    commands_.push_back({index, nullptr});
    return pq_.PQsendQueryParams(connection_, statement.text, count, types.data(), values.data(),
                                 lengths.data(), formats.data(), kBinaryFormat) == 1;
  }
  Prepared& prepared = prepared_[statement.text];
  if (prepared.name.empty()) prepared.name = std::to_string(prepared_.size());
  const char* const name = prepared.name.c_str();
  if (!prepared.exists && !std::exchange(prepared.is_sent, true)) {
    commands_.push_back({index, statement.text});
    if (pq_.PQsendPrepare(connection_, name, statement.text, count, types.data()) != 1)
      return false;
  }
  commands_.push_back({index, nullptr});
  return pq_.PQsendQueryPrepared(connection_, name, count, values.data(), lengths.data(),
                                 formats.data(), kBinaryFormat) == 1;
}

void PostgresConnection::flush() {
  const int unsent = pq_.PQflush(connection_);
  if (unsent < 0) return fail();
  // libpq also reads while it writes.
  if (!take_results() || !in_transaction_) return;
  if (is_open_) expect_answer();
  if (unsent > 0) await(Wait::wait_write, &PostgresConnection::flush);
}

// ---- receiving -------------------------------------------------------------------------------

void PostgresConnection::read() {
  if (pq_.PQconsumeInput(connection_) != 1) return fail();
  if (!take_results()) return;
  if (in_transaction_ && is_open_) expect_answer();
  await(Wait::wait_read, &PostgresConnection::read);
}

// libpq may read only a part of a TLS record. OpenSSL then keeps the rest, for which the socket
// does not become readable.
bool PostgresConnection::has_decrypted_input() const {
  const auto* const ssl = static_cast<const SSL*>(pq_.PQsslStruct(connection_, "OpenSSL"));
  return ssl != nullptr && pq_.ssl_pending != nullptr && pq_.ssl_pending(ssl) > 0;
}

// Returns false if the connection is lost.
bool PostgresConnection::take_results() {
  while (has_decrypted_input())
    if (pq_.PQconsumeInput(connection_) != 1) {
      fail();
      return false;
    }
  while (pq_.PQisBusy(connection_) == 0 && in_transaction_) {
    if (pq_.PQstatus(connection_) == CONNECTION_BAD) {
      fail();
      return false;
    }
    PGresult* const result = pq_.PQgetResult(connection_);
    if (result != nullptr) take(result);
    else if (!commands_.empty()) commands_.pop_front();
    pq_.PQclear(result);
    if (connection_ == nullptr) return false;
  }
  take_notifications();
  return true;
}

void PostgresConnection::take_notifications() {
  sql::Notified news;
  while (PGnotify* const notification = pq_.PQnotifies(connection_)) {
    if (notification->be_pid != pq_.PQbackendPID(connection_))
      news.payloads.emplace_back(notification->extra);
    pq_.PQfreemem(notification);
  }
  if (!news.payloads.empty()) handler_(std::move(news));
}

void PostgresConnection::take(PGresult* result) {
  const ExecStatusType status = pq_.PQresultStatus(result);
  if (status == PGRES_PIPELINE_SYNC) return finish();
  if (status == PGRES_FATAL_ERROR && !aborted_) {
    const char* const code = pq_.PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char* const message = pq_.PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    aborted_ = {commands_.empty() ? results_.size() : commands_.front().statement, code ? code : "",
                one_line(message ? message : pq_.PQresultErrorMessage(result))};
  }
  if (commands_.empty() || (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)) return;
  const Command& command = commands_.front();
  if (command.prepares != nullptr) prepared_[command.prepares].exists = true;
  if (command.statement == kOwnStatement) return;
  sql::Rows& rows = results_[command.statement];
  for (int row = 0; row < pq_.PQntuples(result); ++row) {
    auto& columns = rows.emplace_back().columns;
    for (int column = 0; column < pq_.PQnfields(result); ++column)
      if (pq_.PQgetisnull(result, row, column) != 0) columns.emplace_back();
      else
        columns.emplace_back(std::in_place, pq_.PQgetvalue(result, row, column),
                             static_cast<std::size_t>(pq_.PQgetlength(result, row, column)));
  }
}

void PostgresConnection::roll_back() {
  if (!send({"rollback"}, kOwnStatement) || pq_.PQpipelineSync(connection_) != 1) return fail();
  await(Wait::wait_write, &PostgresConnection::flush);
}

void PostgresConnection::finish() {
  if (std::exchange(has_begun_, false) && aborted_) return roll_back();
  if (is_unreplicated_) return fail("a commit has not waited for the synchronous standby");
  in_transaction_ = false;
  silence_.expires_at(std::chrono::steady_clock::time_point::max());
  for (auto& [text, prepared] : prepared_) prepared.is_sent = false;
  if (!is_open_) return aborted_ || results_[0].empty() ? fail() : probed(results_[0][0]);
  take_notifications();
  if (aborted_) handler_(*std::exchange(aborted_, std::nullopt));
  else handler_(sql::Committed{std::exchange(results_, {})});
}

}  // namespace

std::unique_ptr<sql::Connection> make_postgres_connection(const PostgresUrl& url,
                                                          SqlEventHandler handler) {
  return std::make_unique<PostgresConnection>(*load_libpq(), url, std::move(handler));
}

}  // namespace supervisorring
