#include "storage/postgres/blank_records.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/member/deletion_mark.h"
#include "storage/interface/blank_record.h"
#include "storage/postgres/keys.h"
#include "supervisorring/external_format.h"

namespace supervisorring::postgres {
namespace {

// Returns the states of the keys $2 and the part $3 that contain the bytes $4.
constexpr const char* kFindMarkedStates = R"(
  select key, state from unnest($2) w (wanted), lateral (
    select key, state from states where key = wanted and part = $3 offset 0) s
  where position($4 in state) > 0)";

// It precedes the deletion as a statement of its own, so that this sees the holders' last writes.
constexpr const char* kLockMarkedChildren = "select from children where key = any($2) for update";

// Deletes the states of the keys $2 and the part $3 that are still $4, and have only side rows from
// the name $5 up to $6. The import that follows fences their holders.
constexpr const char* kDeleteBlankStates = R"(
  delete from states s where s.key = any($2) and s.part = $3
    and (s.key, s.state) in (select * from unnest($2, $4))
    and not exists (select from side_rows r where r.key = s.key and r.part = s.part
                    and (r.name < $5 or r.name >= $6) offset 0))";

sql::Parameter whole_state_part() { return sql::bytea(external_form(Term())); }

sql::Transaction deletion_of_blank(const sql::Rows& marked) {
  std::vector<std::string_view> keys, states;
  for (const sql::Row& row : marked) {
    if (!is_blank_record(row.bytes(1))) continue;
    keys.push_back(row.bytes(0));
    states.push_back(row.bytes(1));
  }
  if (keys.empty()) return {};

  return {{kLockMarkedChildren, {sql::bytea_array(keys)}},
          {kDeleteBlankStates,
           {sql::bytea_array(keys), whole_state_part(), sql::bytea_array(states),
            sql::bytea(kReplyRows), sql::bytea(kReplyRowsEnd)}}};
}

}  // namespace

Request replacing_blank_records(Request request, std::span<const BackupRecord> records) {
  std::vector<std::string> keys;
  for (const BackupRecord& record : records)
    if (may_replace_blank(record)) keys.push_back(row_key(key_term(record.child, Term())).digest);
  if (keys.empty()) return request;

  request.conclude = [conclude = std::move(request.conclude), count = request.statements.size()](
                         ProcessContext& context, const Outcome& outcome) {
    return conclude(context, {outcome.results.last(count), outcome.attempt});
  };
  request.sequel = [statements = std::move(request.statements)](const Outcome& found) mutable {
    const sql::Transaction deletion = deletion_of_blank(found.results.front());
    statements.insert(statements.begin() + 1, deletion.begin(), deletion.end());
    return std::move(statements);
  };
  request.statements = {{kFindMarkedStates,
                         {sql::bytea_array({keys.begin(), keys.end()}), whole_state_part(),
                          sql::bytea(kDeletedMark)}}};
  return request;
}

}  // namespace supervisorring::postgres
