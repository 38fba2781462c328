#include "storage/postgres/records.h"

#include <algorithm>
#include <map>

#include "storage/interface/spliced_state.h"
#include "storage/postgres/statements.h"

namespace supervisorring::postgres {
namespace {

template <class Number>
sql::Parameter as_bigint(Number number) {
  return sql::bigint(static_cast<std::int64_t>(number));
}

// Returns the column `checksum`, which binds the owner's checksum to the key.
std::string sealed(const store::Key& key, store::Checksum owners) {
  return as_bigint(store::checksum_of(as_bigint(owners).value, store::checksum_of(key))).value;
}

// The row begins with the state and its checksum. Returns nullopt if they do not match.
std::optional<store::Value> verified_state(const store::Key& key, const sql::Row& row) {
  store::Value state = store::Value::of(std::string(row.bytes(0)));
  if (!row.is_null(1) && row.bytes(1) != sealed(key, state.checksum)) return std::nullopt;
  return state;
}

// The row has the bytes, the checksum, the name and the due time.
std::optional<store::SideRow> verified_side_row(const store::Key& key, const sql::Row& row) {
  store::SideRow side{std::string(row.bytes(2)), store::DueTime{row.bigint(3)},
                      std::string(row.bytes(0))};
  if (row.bytes(1) != sealed(key, store::checksum_of(side))) return std::nullopt;
  return side;
}

std::vector<sql::Parameter> takeover_parameters(const std::string& name, Takeover takeover) {
  return {sql::bytea(name), sql::boolean(takeover.is_allowed),
          sql::bigint(takeover.after_server_start.count())};
}

sql::Statement prepare_import(const std::string& name, std::string label, Overwrite overwrite) {
  return {
      kPrepareImport,
      {sql::bytea(name), sql::bytea(std::move(label)), sql::boolean(overwrite == Overwrite::yes)}};
}

// The connection would give up a server that is silent during one long statement.
template <class Row>
std::span<const Row> take_some(std::span<const Row>& rows) {
  constexpr std::size_t kRowsOfStatement = 2'000;
  const auto taken = rows.first(std::min(rows.size(), kRowsOfStatement));
  rows = rows.subspan(taken.size());
  return taken;
}

sql::Parameter array_of(std::span<const std::string> values) {
  return sql::bytea_array({values.begin(), values.end()});
}

// Appends the arrays of the names, due times, bytes and checksums. Of two rows with one name, the
// later one counts.
sql::Statement with_columns(sql::Statement statement, const store::Key& key,
                            std::span<const store::SideRow> rows) {
  std::map<std::string_view, const store::SideRow*> latest;
  for (const store::SideRow& row : rows) latest[row.name] = &row;

  std::vector<std::string_view> names, bytes;
  std::vector<std::string> dues, sums;
  for (const auto& [name, row] : latest) {
    names.push_back(name);
    dues.push_back(as_bigint(row->due).value);
    bytes.push_back(row->bytes);
    sums.push_back(sealed(key, store::checksum_of(*row)));
  }
  statement.parameters.push_back(sql::bytea_array(names));
  statement.parameters.push_back(array_of(dues));
  statement.parameters.push_back(sql::bytea_array(bytes));
  statement.parameters.push_back(array_of(sums));
  return statement;
}

std::vector<sql::Parameter> read_parameters(const store::Key& key, Asker asker) {
  return {sql::bytea(key.name), sql::bytea(key.part), sql::boolean(asker == Asker::candidate)};
}

}  // namespace

// ---- reading ---------------------------------------------------------------------------------

sql::Transaction read(const store::Key& key, Asker asker, store::WithLazyRows with_lazy) {
  sql::Statement statement{kRead, read_parameters(key, asker)};
  statement.parameters.push_back(sql::boolean(with_lazy == store::WithLazyRows::yes));
  return {std::move(statement)};
}

sql::Transaction read_rows(const store::Key& key, Asker asker, const store::RowQuery& query) {
  sql::Statement statement{kReadNamedRows, read_parameters(key, asker)};
  if (const auto* const range = std::get_if<store::RowRange>(&query)) {
    statement.text = range->side == store::RowRange::Side::last ? kReadLastRows : kReadFirstRows;
    statement.parameters.push_back(sql::bytea(range->from));
    statement.parameters.push_back(sql::bytea(range->end));
    statement.parameters.push_back(as_bigint(range->count));
  } else {
    statement.parameters.push_back(array_of(std::get<std::vector<std::string>>(query)));
  }
  return {std::move(statement)};
}

Record read_result(const store::Key& key, Replies replies) {
  if (replies[0].empty()) return {Status::superseded};
  Record record;
  for (const sql::Row& row : replies[0]) {
    if (!row.is_null(2)) {
      std::optional<store::SideRow> side = verified_side_row(key, row);
      if (!side) return {Status::damaged};
      record.side_rows.push_back(*std::move(side));
    } else if (!row.is_null(0)) {
      record.state = verified_state(key, row);
      if (!record.state) return {Status::damaged};
    }
  }
  record.has_splices = std::ranges::any_of(record.side_rows, spliced::is_own_row);
  if (record.state && !spliced::make_whole(*record.state, record.side_rows))
    return {Status::damaged};
  std::ranges::sort(record.side_rows, {}, &store::SideRow::name);
  return record;
}

sql::Transaction scan(const store::Key& after, PageLimits limits, PageLimits of_state) {
  return {{kExportStates,
           {sql::bytea(after.name), sql::bytea(after.part), sql::bigint(limits.rows),
            sql::bigint(limits.bytes), sql::bigint(of_state.rows), sql::bigint(of_state.bytes)}}};
}

std::vector<Scanned> scan_result(Replies replies) {
  std::vector<Scanned> page;
  for (const sql::Row& row : replies[0]) {
    const store::Key key{std::string(row.bytes(2)), std::string(row.bytes(3))};
    if (row.is_null(5)) {
      page.push_back(
          {key, std::string(row.bytes(4)), verified_state(key, row), {}, !row.is_null(6)});
      continue;
    }
    store::SideRow side{std::string(row.bytes(5)), store::DueTime{row.bigint(6)},
                        std::string(row.bytes(0))};
    if (row.bytes(1) != sealed(key, store::checksum_of(side))) page.back().state.reset();
    page.back().side_rows.push_back(std::move(side));
  }
  for (Scanned& each : page)
    if (each.state && !spliced::make_whole(*each.state, each.side_rows)) each.state.reset();
  return page;
}

sql::Transaction scan_rows(const store::Key& key, const std::string& from, PageLimits limits) {
  return {{kExportRows,
           {sql::bytea(key.name), sql::bytea(key.part), sql::bytea(from), sql::bigint(limits.rows),
            sql::bigint(limits.bytes)}}};
}

std::optional<store::RowsPage> scan_rows_result(const store::Key& key, Replies replies) {
  store::RowsPage page;
  for (const sql::Row& row : replies[0]) {
    std::optional<store::SideRow> side = verified_side_row(key, row);
    if (!side) return std::nullopt;
    page.next = side->name + '\0';
    if (!spliced::is_own_row(*side)) page.rows.push_back(*std::move(side));
  }
  return page;
}

sql::Transaction due(store::DueTime until, const store::DueRow& after, std::int64_t rows) {
  return {{kDue,
           {as_bigint(after.due), sql::bytea(after.key.name), sql::bytea(after.key.part),
            sql::bytea(after.name), as_bigint(until), sql::bigint(rows)}}};
}

std::vector<Due> due_result(Replies replies) {
  std::vector<Due> page;
  for (const sql::Row& row : replies[0]) {
    const auto text = [&](std::size_t column) { return std::string(row.bytes(column)); };
    page.push_back({{store::DueTime{row.bigint(0)}, {text(1), text(2)}, text(3)}, text(4)});
  }
  return page;
}

// ---- claims ----------------------------------------------------------------------------------

sql::Statement describe(const std::string& name) { return {kDescribe, {sql::bytea(name)}}; }

Description describe_result(const sql::Rows& rows) {
  if (rows.empty()) return {};
  return {std::string(rows[0].bytes(0)), rows[0].boolean(1), Epoch{rows[0].bigint(2)}};
}

sql::Transaction claim(const store::Key& key, std::string label, Takeover takeover,
                       NeedsSpec needs_spec) {
  sql::Statement take{kClaim, takeover_parameters(key.name, takeover)};
  take.parameters.push_back(sql::bytea(std::move(label)));
  take.parameters.push_back(sql::boolean(needs_spec == NeedsSpec::yes));
  return {std::move(take), describe(key.name), read(key, Asker::holder).front()};
}

Claimed claim_result(const store::Key& key, Replies replies) {
  const sql::Row& row = replies[0].at(0);
  return {row.is_null(0) ? std::nullopt : std::optional(row.bigint(0)), std::string(row.bytes(1)),
          describe_result(replies[1]), read_result(key, replies.subspan(2))};
}

sql::Statement batched_release(const Released& claim) {
  return {kRelease, {sql::bytea(claim.name), sql::bytea(claim.is_dropped_if_empty ? "1" : "")}};
}

sql::Transaction next_epoch(const std::string& name, Asker asker) {
  return {{kNextEpoch, {sql::bytea(name), sql::boolean(asker == Asker::candidate)}}};
}

NextEpoch next_epoch_result(Replies replies) {
  if (replies[0].empty()) return {Status::superseded};
  const sql::Row& row = replies[0].front();
  return {row.is_null(0) ? Status::damaged : Status::ok, Epoch{row.bigint(0)}};
}

// ---- writing ---------------------------------------------------------------------------------

sql::Statement batched_commit(const store::Key& key, const store::Value& state) {
  sql::Statement statement{kSave, {sql::bytea(key.name), sql::bytea(key.part)}};
  statement.parameters.push_back(sql::bytea(*state.bytes));  // A braced list would copy it again.
  statement.parameters.push_back(sql::bytea(sealed(key, state.checksum)));
  if (const auto predecessor = spliced::predecessor_of(state)) {
    statement.text = kSaveSplices;
    statement.parameters.push_back(sql::bytea(sealed(key, *predecessor)));
  }
  return statement;
}

sql::Transaction commit(const store::Key& key, const store::Value& state,
                        const store::SideRowEdits& edits, ErasesSplices erases,
                        ErasesLazyRows erases_lazy) {
  sql::Transaction statements;
  for (sql::Parameter& parameter : statements.emplace_back(batched_commit(key, state)).parameters)
    parameter = sql::bytea_array({parameter.value});
  const sql::Parameter name = sql::bytea(key.name), part = sql::bytea(key.part);
  const sql::Parameter written =
      sql::bytea(spliced::predecessor_of(state) ? sealed(key, state.checksum) : "");
  if (erases == ErasesSplices::yes) statements.push_back({kEraseSplices, {name, part}});
  if (erases_lazy == ErasesLazyRows::yes)
    statements.push_back({kEraseLazyRows, {name, part, written}});
  for (std::span names(edits.erase); !names.empty();)
    statements.push_back({kEraseNamedRows, {name, part, written, array_of(take_some(names))}});
  for (std::span rows(edits.put); !rows.empty();)
    statements.push_back(with_columns({kPutSideRows, {name, part, written}}, key, take_some(rows)));
  return statements;
}

sql::Transaction current_claim(const std::string& name) {
  return {{kCurrentClaim, {sql::bytea(name)}}};
}

ClaimId current_claim_result(Replies replies) {
  if (replies[0].empty()) return {};
  return {replies[0][0].bigint(0), replies[0][0].bigint(1)};
}

sql::Statement keep_claim(const std::string& name, ClaimId id) {
  return {kKeepClaim, {sql::bytea(name), sql::bigint(id.claim), sql::bigint(id.hop)}};
}

sql::Transaction remove(const std::string& name, Takeover takeover, ClaimId since) {
  sql::Statement statement{kDelete, takeover_parameters(name, takeover)};
  statement.parameters.push_back(sql::bigint(since.claim));
  statement.parameters.push_back(sql::bigint(since.hop));
  return {std::move(statement)};
}

sql::Transaction import_state(const store::Key& key, std::string label, const store::Value& state,
                              Overwrite overwrite, std::span<const store::SideRow> rows) {
  sql::Transaction statements{prepare_import(key.name, std::move(label), overwrite)};
  if (overwrite == Overwrite::yes)
    statements.push_back({kEraseSideRows, {sql::bytea(key.name), sql::bytea(key.part)}});
  statements.push_back(with_columns(
      {kImportState,
       {sql::bytea(key.name), sql::bytea(key.part), sql::bytea(*state.bytes),
        sql::bytea(sealed(key, state.checksum)), sql::boolean(overwrite == Overwrite::yes)}},
      key, take_some(rows)));
  while (!rows.empty()) statements.push_back(import_more_rows(key, take_some(rows)));
  return statements;
}

sql::Statement import_more_rows(const store::Key& key, std::span<const store::SideRow> rows) {
  return with_columns({kImportMoreRows, {sql::bytea(key.name), sql::bytea(key.part)}}, key, rows);
}

sql::Transaction import_new_states(std::span<const NewState> states) {
  std::vector<std::string_view> keys, labels, parts, bytes;
  std::vector<std::string> sums;
  for (const auto& [key, label, value] : states) {
    keys.push_back(key.name);
    labels.push_back(label);
    parts.push_back(key.part);
    bytes.push_back(*value.bytes);
    sums.push_back(sealed(key, value.checksum));
  }
  return {
      {kPrepareImports, {sql::bytea_array(keys), sql::bytea_array(labels)}},
      {kImportNewStates,
       {sql::bytea_array(keys), sql::bytea_array(parts), sql::bytea_array(bytes), array_of(sums)}}};
}

sql::Transaction erase_state(const store::Key& key, std::string label) {
  return {prepare_import(key.name, std::move(label), Overwrite::yes),
          {kEraseState, {sql::bytea(key.name), sql::bytea(key.part)}}};
}

sql::Transaction import_spec(const std::string& name, std::string label, std::string spec,
                             Overwrite overwrite) {
  return {prepare_import(name, std::move(label), overwrite),
          {kImportSpec, {sql::bytea(name), sql::bytea(std::move(spec))}}};
}

}  // namespace supervisorring::postgres
