// The functions of supervisorring/durable_terms.h for rows.
#include <stdexcept>
#include <string>
#include <utility>

#include "otp/term/extent.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/durable_terms.h"
#include "worker/child/child_strand.h"
#include "worker/rows/row_format.h"

namespace supervisorring::durable {
namespace {

ServerRunner& server_with_rows() {
  ServerRunner* const runner = ChildStrand::running().server_runner();
  if (runner == nullptr)
    throw std::logic_error("rows need a server on demand, and in a TestWorker AsServer");
  if (!runner->may_post())
    throw std::logic_error("rows cannot be used in terminate() or in a function of after_save()");
  return *runner;
}

Bytes valid_name(Result<std::string> name) {
  if (!name) throw std::invalid_argument(name.error());
  return std::move(name).value();
}

Bytes name_of_row(std::string_view collection, const RowKey& key) {
  return valid_name(row_format::name_of({atom(collection), key.term()}));
}

// Takes an element of RowRead::result().
Row upgraded_row(const Term& stored) {
  const auto key = row_format::key_in(stored[0].bytes());
  const Result<row_format::RowValue> row = row_format::decode(stored[1].bytes());
  if (!key || !row)
    throw GenServer::Exit{
        tuple(atom("bad_state"), binary(row ? "a row has an unknown name" : row.error()))};

  const ChildStrand& strand = ChildStrand::running();
  const std::int64_t version = row->version.to_int64();
  auto* const upgrades = dynamic_cast<UpgradesRows*>(strand.object());
  if (upgrades == nullptr || version >= strand.server()->version().to_int64())
    return {key->key, row->value};
  return {key->key, upgrades->upgrade_row(version, key->collection.atom_name(), row->value)};
}

void read_and_upgrade(RowsQuery query, std::function<void(std::vector<Row>)> then) {
  server_with_rows().read_rows(std::move(query), [then = std::move(then)](const Term& stored) {
    std::vector<Row> found;
    found.reserve(stored.elements().size());
    for (const Term& each : stored.elements()) found.push_back(upgraded_row(each));
    then(std::move(found));
  });
}

}  // namespace

struct RowRangeReader {
  static RowsQuery query(std::string_view collection, const RowRange& range) {
    if (range.count_ < 0) throw std::invalid_argument("rows: the count is negative");
    const Bytes prefix = valid_name(row_format::prefix_of(atom(collection)));

    // No name lies between another one and that with a zero byte more. No key begins with 0xff.
    RowsQuery query{range.takes_last_ ? RowsQuery::Kind::last : RowsQuery::Kind::first};
    query.count = static_cast<std::size_t>(range.count_);
    query.from = range.after_ ? name_of_row(collection, *range.after_) + '\0' : prefix;
    query.end = range.before_ ? name_of_row(collection, *range.before_) : prefix + '\xff';
    return query;
  }
};

void put_row(std::string_view collection, const RowKey& key, const Term& value) {
  put_row(collection, key, value, {});
}

void put_row(std::string_view collection, const RowKey& key, const Term& value,
             const RowType& type) {
  if (const auto cause = too_deep_to_share(measure(value)))
    throw GenServer::Exit{unsupported_term(*cause)};
  server_with_rows().change_row(name_of_row(collection, key), value, type);
}

void delete_row(std::string_view collection, const RowKey& key) {
  server_with_rows().change_row(name_of_row(collection, key), std::nullopt);
}

void get_row(std::string_view collection, const RowKey& key,
             std::function<void(std::optional<Term>)> then) {
  if (!then) throw std::invalid_argument("get_row: the function is empty");
  read_and_upgrade({.names = {name_of_row(collection, key)}},
                   [then = std::move(then)](std::vector<Row> found) {
                     if (found.empty()) then(std::nullopt);
                     else then(std::move(found.front().value));
                   });
}

void rows(std::string_view collection, const RowRange& range,
          std::function<void(std::vector<Row>)> then) {
  if (!then) throw std::invalid_argument("rows: the function is empty");
  read_and_upgrade(RowRangeReader::query(collection, range), std::move(then));
}

void delete_rows(std::string_view collection, const RowRange& range,
                 std::function<void(std::int64_t)> then) {
  if (!then) throw std::invalid_argument("delete_rows: the function is empty");
  server_with_rows().read_rows(RowRangeReader::query(collection, range),
                               [then = std::move(then)](const Term& stored) {
                                 server_with_rows().delete_rows(stored);
                                 then(std::ssize(stored.elements()));
                               });
}

}  // namespace supervisorring::durable
