// One customer's SQLite database as a child of the cluster. It lives in the memory of the node that
// owns the child, and moves with it. tenant-databases.md starts some.
//
//     Supervisorring.call(Tenants, "acme", {:query, "select * from users where id = ?", [1]})
//     #=> {:ok, %{columns: ["id", "name"], rows: [[1, "Ada"]], num_rows: 1}}
//
//     {:query, sql, params}            params: integers, floats, text, {:blob, bytes}, nil
//     {:transaction, [sql or {sql, params}, ...]}
//                                      {:ok, results}: all of them are done, or none
//     :serialize                       {:ok, bytes}: the database, as SQLite writes it to a file
//     {:deserialize, bytes}            {:ok, :ok}: goes on with that database
//
// When something is wrong with a request, the answer is {:error, text} and the data is as before.
#include <sqlite3.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "supervisorring/worker.h"

using namespace supervisorring;

// A database moves in one message, and a C node takes none above 64 MiB.
constexpr std::size_t kMaxDatabase = 48 << 20;
// What one request may cost the node.
constexpr std::size_t kMaxAnswer = 8 << 20;
constexpr std::chrono::seconds kMaxTime{2};

// SQLite, with terms in and out. Throws what is wrong.
class Database {
 public:
  explicit Database(BytesView content) {
    if (content.size() > kMaxDatabase) check(SQLITE_FULL);
    sqlite3* opened = nullptr;
    const int status = sqlite3_open(":memory:", &opened);
    database_.reset(opened);
    check(status);
    auto* copy = static_cast<unsigned char*>(sqlite3_malloc64(content.size()));
    if (!copy && !content.empty()) check(SQLITE_NOMEM);
    std::copy(content.begin(), content.end(), copy);
    check(sqlite3_deserialize(opened, "main", copy, content.size(), content.size(),
                              SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE));
    const Term page_size = (*query("pragma page_size").find("rows"))[0][0];
    query("pragma max_page_count = " + std::to_string(kMaxDatabase / page_size.to_int64()));
    query("pragma foreign_keys = on");
    sqlite3_limit(opened, SQLITE_LIMIT_LENGTH, kMaxAnswer);  // of a value
    sqlite3_set_authorizer(opened, authorize, nullptr);
    sqlite3_progress_handler(opened, 10'000, is_late, this);
  }

  // `statements`: SQL, or {sql, params}. All of them are done, or none.
  Term transaction(const Term& statements) {
    late_at_ = std::chrono::steady_clock::now() + kMaxTime;
    answer_size_ = 0;
    query("savepoint request");
    try {
      std::vector<Term> results;
      for (const Term& each : statements.elements())
        results.push_back(each.is_binary() ? query(each.bytes()) : query(each[0].bytes(), each[1]));
      query("release request");
      return Term::list(std::move(results));
    } catch (...) {
      // After some errors SQLite has done this already
      if (!sqlite3_get_autocommit(database_.get()))
        query("rollback to request"), query("release request");
      throw;
    }
  }

  Term serialize() const {
    sqlite3_int64 size = 0;
    const auto* bytes = sqlite3_serialize(database_.get(), "main", &size, SQLITE_SERIALIZE_NOCOPY);
    return binary(BytesView(reinterpret_cast<const char*>(bytes), size));
  }

 private:
  struct Close {
    void operator()(sqlite3* database) const { sqlite3_close(database); }
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
  };

  Term query(BytesView sql, const Term& parameters = {}) {
    sqlite3_stmt* prepared = nullptr;
    const char* rest = nullptr;
    check(sqlite3_prepare_v2(database_.get(), sql.data(), sql.size(), &prepared, &rest));
    const std::unique_ptr<sqlite3_stmt, Close> statement(prepared);
    if (!prepared || BytesView(rest, sql.end()).find_first_not_of(" \n\t;") != sql.npos)
      throw std::invalid_argument("expected one statement; {:transaction, [...]} takes several");
    const std::size_t expected = sqlite3_bind_parameter_count(prepared);
    if (parameters.size() != expected)
      throw std::invalid_argument("expected " + std::to_string(expected) + " parameters, got " +
                                  std::to_string(parameters.size()));
    for (std::size_t i = 0; i < expected; ++i) bind(prepared, i + 1, parameters[i]);
    return run(prepared);
  }

  Term run(sqlite3_stmt* statement) {
    const int width = sqlite3_column_count(statement);
    std::vector<Term> columns, rows;
    for (int i = 0; i < width; ++i) columns.push_back(binary(sqlite3_column_name(statement, i)));
    const int changes_before = sqlite3_total_changes(database_.get());
    int status = sqlite3_step(statement);
    for (; status == SQLITE_ROW; status = sqlite3_step(statement)) {
      std::vector<Term> row;
      for (int i = 0; i < width; ++i) row.push_back(value(statement, i));
      if (answer_size_ > kMaxAnswer)
        throw std::length_error("the answer is larger than " + mebibytes(kMaxAnswer));
      rows.push_back(Term::list(std::move(row)));
    }
    check(status);
    std::int64_t count = rows.size();
    if (sqlite3_total_changes(database_.get()) != changes_before)
      count = sqlite3_changes(database_.get());
    return Term::map({{atom("columns"), Term::list(std::move(columns))},
                      {atom("rows"), Term::list(std::move(rows))},
                      {atom("num_rows"), integer(count)}});
  }

  // The request outlives the statement, so SQLite needs no copy of its bytes (SQLITE_STATIC).
  static void bind(sqlite3_stmt* to, int at, const Term& value) {
    if (value.is_int64()) sqlite3_bind_int64(to, at, value.to_int64());
    else if (value.is_real()) sqlite3_bind_double(to, at, value.to_double());
    else if (value.is_binary())
      sqlite3_bind_text64(to, at, value.bytes().data(), value.bytes().size(), SQLITE_STATIC,
                          SQLITE_UTF8);
    else if (value.is_tagged("blob", 2))
      sqlite3_bind_blob64(to, at, value[1].bytes().data(), value[1].bytes().size(), SQLITE_STATIC);
    else if (!value.is_atom("nil"))  // what is not bound is NULL
      throw std::invalid_argument("parameter " + std::to_string(at) +
                                  ": expected a number, text, {:blob, bytes} or nil, got " +
                                  to_text(value, 100));
  }

  Term value(sqlite3_stmt* row, int at) {
    answer_size_ += sizeof(Term);
    const int type = sqlite3_column_type(row, at);
    if (type == SQLITE_NULL) return atom("nil");
    if (type == SQLITE_INTEGER) return integer(sqlite3_column_int64(row, at));
    // Erlang has no infinity: there it is text, "Inf".
    if (type == SQLITE_FLOAT && std::isfinite(sqlite3_column_double(row, at)))
      return Term::real(sqlite3_column_double(row, at));
    const void* bytes =
        type == SQLITE_BLOB ? sqlite3_column_blob(row, at) : sqlite3_column_text(row, at);
    const std::size_t size = sqlite3_column_bytes(row, at);
    answer_size_ += size;
    return binary({static_cast<const char*>(bytes), size});
  }

  void check(int status) const {
    if (status == SQLITE_OK || status == SQLITE_DONE) return;
    if (status == SQLITE_FULL)
      throw std::length_error("the database would be larger than " + mebibytes(kMaxDatabase));
    if (status == SQLITE_INTERRUPT) throw std::runtime_error("it took longer than 2 s");
    throw std::runtime_error(sqlite3_errmsg(database_.get()));
  }

  static std::string mebibytes(std::size_t bytes) { return std::to_string(bytes >> 20) + " MiB"; }

  static int is_late(void* self) {
    return std::chrono::steady_clock::now() > static_cast<Database*>(self)->late_at_;
  }

  // Settings and temporary tables would stay behind in a move, ATTACH opens files of the node, and
  // begin and commit are not for one request.
  static int authorize(void*, int action, const char*, const char* value, const char*,
                       const char*) {
    const bool denied = (action == SQLITE_PRAGMA && value != nullptr) || action == SQLITE_ATTACH ||
                        action == SQLITE_CREATE_TEMP_TABLE || action == SQLITE_TRANSACTION;
    return denied ? SQLITE_DENY : SQLITE_OK;
  }

  std::unique_ptr<sqlite3, Close> database_;
  std::chrono::steady_clock::time_point late_at_;
  std::size_t answer_size_ = 0;
};

class TenantDb : public GenServer {
 public:
  // `schema`: what a new database begins with, as a list of statements.
  InitResult init(const Term& schema) override {
    database_ = std::make_unique<Database>("");
    database_->transaction(schema);
    return ok();
  }

  CallReaction handle_call(const Term& request, const From&) override {
    try {
      return reply(tuple(atom("ok"), answer(request)));
    } catch (const std::exception& error) {  // would end the child, and the data with it
      return reply(tuple(atom("error"), binary(error.what())));
    }
  }
  // The default ends the child, too.
  Reaction handle_cast(const Term&) override { return noreply(); }

  // Moves: the old owner gives the state, the new one takes it.
  std::optional<Term> save_state() override { return database_->serialize(); }
  void load_state(const Term& state) override {
    database_ = std::make_unique<Database>(state.bytes());
  }

 private:
  Term answer(const Term& request) {
    if (request.is_tagged("query", 3))
      return database_->transaction(list({tuple(request[1], request[2])}))[0];
    if (request.is_tagged("transaction", 2)) return database_->transaction(request[1]);
    if (request.is_atom("serialize")) return database_->serialize();
    if (request.is_tagged("deserialize", 2)) return load_state(request[1]), atom("ok");
    throw std::invalid_argument("expected {:query, sql, params}, got " + to_text(request, 100));
  }

  std::unique_ptr<Database> database_;
};

SUPERVISORRING_WORKERS(registry) { registry.add<TenantDb>("Elixir.TenantDb"); }
