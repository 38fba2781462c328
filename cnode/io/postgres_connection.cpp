#include "io/postgres_connection.h"

#include <boost/asio/executor_work_guard.hpp>

#include <array>
#include <deque>
#include <thread>
#include <unordered_map>

#include "io/asio.h"
#include "io/libpq.h"

namespace supervisorring {
namespace {

// A server that is silent for this long, while an answer is due, counts as lost.
constexpr std::chrono::seconds kLongestSilence{10};
constexpr int kBinaryFormat = 1;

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

// An `@` or `/` in the password shifts a part of it into a field that libpq's errors quote.
std::optional<Error> check_url(const Libpq& pq, const std::string& url) {
  PQconninfoOption* const options = pq.PQconninfoParse(url.c_str(), nullptr);
  bool is_valid = options != nullptr;
  for (const PQconninfoOption* option = options; is_valid && option->keyword; ++option) {
    const std::string_view key = option->keyword, value = option->val ? option->val : "";
    if (key == "port") is_valid = value.find_first_not_of("0123456789,") == value.npos;
    if (key == "host" || key == "dbname") is_valid = value.find('@') == value.npos;
  }
  pq.PQconninfoFree(options);
  if (is_valid) return std::nullopt;
  return Error{
      "expected postgres://user:password@host:port/database?parameter=value, with the parameters "
      "of libpq, and with special characters in the password percent-encoded"};
}

class PostgresConnection final : public sql::Connection {
 public:
  PostgresConnection(const Libpq& pq, std::string url, SqlEventHandler handler)
      : pq_(pq), url_(std::move(url)), handler_(std::move(handler)) {}
  ~PostgresConnection() override {
    io_.stop();
    thread_.join();
    disconnect();
  }

  void open(sql::Transaction first) override {
    asio::post(io_, [this, first = std::move(first)]() mutable { connect(std::move(first)); });
  }
  void execute(sql::Transaction transaction) override {
    asio::post(io_, [this, transaction = std::move(transaction)] { send(transaction); });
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

  void connect(sql::Transaction first);
  void poll_connection();
  void send(const sql::Transaction&);
  bool send(const sql::Statement&, std::size_t index);
  void flush();
  void read();
  bool take_results();
  void take(PGresult*);
  void finish();
  void await(Wait, Step);
  void expect_answer();
  void fail(std::string why);
  void fail() { fail(one_line(pq_.PQerrorMessage(connection_))); }
  void disconnect();

  const Libpq pq_;
  const std::string url_;
  const SqlEventHandler handler_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::posix::stream_descriptor socket_{io_};  // libpq owns the descriptor
  asio::steady_timer silence_{io_};
  PGconn* connection_ = nullptr;
  std::uint64_t connections_ = 0;  // tells the handlers of an earlier one
  sql::Transaction first_;
  std::unordered_map<const char*, Prepared> prepared_;
  std::deque<Command> commands_;
  bool in_transaction_ = false;
  sql::Results results_;
  std::optional<sql::Aborted> aborted_;
  std::thread thread_{[this] { io_.run(); }};
};

// ---- connecting ------------------------------------------------------------------------------

void PostgresConnection::connect(sql::Transaction first) {
  // The URL overrides what stands before it. A standby is passed over when it names several hosts.
  constexpr std::array<const char*, 5> kKeywords{
      "fallback_application_name", "target_session_attrs", "dbname", "client_encoding", nullptr};
  const std::array<const char*, 5> values{"supervisorring", "read-write", url_.c_str(), "UTF8"};
  first_ = std::move(first);
  connection_ = pq_.PQconnectStartParams(kKeywords.data(), values.data(), 1);
  if (pq_.PQstatus(connection_) == CONNECTION_BAD) return fail();
  pq_.PQsetNoticeProcessor(
      connection_, [](void*, const char*) {}, nullptr);
  socket_.assign(pq_.PQsocket(connection_));
  expect_answer();
  await(Wait::wait_write, &PostgresConnection::poll_connection);
}

// libpq may replace its socket at each step.
void PostgresConnection::poll_connection() {
  socket_.release();
  const PostgresPollingStatusType status = pq_.PQconnectPoll(connection_);
  if (status == PGRES_POLLING_FAILED) return fail();
  socket_.assign(pq_.PQsocket(connection_));
  if (status != PGRES_POLLING_OK)
    return await(status == PGRES_POLLING_READING ? Wait::wait_read : Wait::wait_write,
                 &PostgresConnection::poll_connection);
  if (pq_.PQsetnonblocking(connection_, 1) != 0 || pq_.PQenterPipelineMode(connection_) != 1)
    return fail();
  await(Wait::wait_read, &PostgresConnection::read);
  send(std::exchange(first_, {}));
}

void PostgresConnection::await(Wait what, Step step) {
  socket_.async_wait(what, [this, step, number = connections_](const error_code& error) {
    if (!error && number == connections_) (this->*step)();
  });
}

void PostgresConnection::expect_answer() {
  silence_.expires_after(kLongestSilence);
  silence_.async_wait([this, number = connections_](const error_code& error) {
    if (!error && number == connections_ && silence_.expiry() <= std::chrono::steady_clock::now())
      fail("the server has not answered for " + std::to_string(kLongestSilence.count()) + " s");
  });
}

void PostgresConnection::fail(std::string why) {
  if (aborted_) why = aborted_->why;
  disconnect();
  handler_(sql::Lost{std::move(why)});
}

void PostgresConnection::disconnect() {
  ++connections_;
  silence_.cancel();
  if (socket_.is_open()) socket_.release();
  pq_.PQfinish(std::exchange(connection_, nullptr));
  prepared_.clear(), commands_.clear(), aborted_.reset();
  in_transaction_ = false;
}

// ---- sending ---------------------------------------------------------------------------------

// All that precedes one synchronization point of a pipeline is one transaction.
void PostgresConnection::send(const sql::Transaction& transaction) {
  if (connection_ == nullptr) return;
  in_transaction_ = true;
  results_.assign(transaction.size(), {});
  for (std::size_t i = 0; i < transaction.size(); ++i)
    if (!send(transaction[i], i)) return fail();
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
  expect_answer();
  if (unsent > 0) await(Wait::wait_write, &PostgresConnection::flush);
}

// ---- receiving -------------------------------------------------------------------------------

void PostgresConnection::read() {
  if (pq_.PQconsumeInput(connection_) != 1) return fail();
  if (!take_results()) return;
  if (in_transaction_) expect_answer();
  await(Wait::wait_read, &PostgresConnection::read);
}

// Returns false if the connection is lost.
bool PostgresConnection::take_results() {
  while (pq_.PQisBusy(connection_) == 0 && in_transaction_) {
    if (pq_.PQstatus(connection_) == CONNECTION_BAD) return fail(), false;
    PGresult* const result = pq_.PQgetResult(connection_);
    if (result != nullptr) take(result);
    else if (!commands_.empty()) commands_.pop_front();
    pq_.PQclear(result);
  }
  sql::Notified news;
  while (PGnotify* const notification = pq_.PQnotifies(connection_)) {
    if (notification->be_pid != pq_.PQbackendPID(connection_))
      news.payloads.emplace_back(notification->extra);
    pq_.PQfreemem(notification);
  }
  if (!news.payloads.empty()) handler_(std::move(news));
  return true;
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

void PostgresConnection::finish() {
  in_transaction_ = false;
  silence_.expires_at(std::chrono::steady_clock::time_point::max());
  for (auto& [text, prepared] : prepared_) prepared.is_sent = false;
  if (aborted_) handler_(*std::exchange(aborted_, std::nullopt));
  else handler_(sql::Committed{std::exchange(results_, {})});
}

}  // namespace

std::optional<Error> check_postgres_url(const std::string& url) {
  const Result<Libpq> pq = load_libpq();
  return pq ? check_url(*pq, url) : Error{pq.error()};
}

std::unique_ptr<sql::Connection> make_postgres_connection(const std::string& url,
                                                          SqlEventHandler handler) {
  return std::make_unique<PostgresConnection>(*load_libpq(), url, std::move(handler));
}

}  // namespace supervisorring
