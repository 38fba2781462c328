#include "storage/postgres/database_scan.h"

#include <utility>
#include <vector>

#include "otp/term/answer.h"
#include "storage/postgres/keys.h"
#include "storage/postgres/postgres_store.h"
#include "storage/postgres/records.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// As kExportStates for the one part $3. Only children whose names begin with $6 have contents.
// Of the side rows it needs only the splices.
//
// With $7, the server leaves out the states that have no mark of deletion, so a page can cover
// more. The bytes are those of a head in storage/interface/spliced_state.cpp.
constexpr const char* kScanSupervisor = R"(
  with named as materialized (
    select key, part, (select name from children c where c.key = s.key) as label
    from states s where key > $2 and part = $3 order by key limit $4),
  sized as materialized (
    select *, case when substr(label, 1, length($6)) = $6 then
      (select length(state) from states s where s.key = n.key and s.part = $3) +
      (select coalesce(sum(length(bytes)), 0) from side_rows r
       where r.key = n.key and r.part = $3 and name > 'splice' and name < 'splicf')
    end as size from named n),
  page as materialized (
    select *, case when size is null or not $7 then size is not null else (
      select case when substr(state, 1, 6) = decode('836900000003', 'hex')
        then substr(state, 24, 1) <> decode('02', 'hex') and substr(state, 25, 8) <> int8send(1)
        else position('$deleted'::bytea in state) > 0 end
      from states s where s.key = summed.key and s.part = $3) end as is_read
    from (
      select *, sum(coalesce(size, 0)) over (order by key) - coalesce(size, 0) as before
      from sized) summed
    where before < case when $7 then 16 * $5 else $5 end)
  select state, checksum, key, part, label, null::bytea, null::bigint from page left join lateral (
    select state, checksum from states s
    where is_read and s.key = page.key and s.part = $3 offset 0) s on true
  union all
  select bytes, checksum, key, part, null, name, due from page, lateral (
    select bytes, checksum, name, due from side_rows r
    where is_read and r.key = page.key and r.part = $3
      and name > 'splice' and name < 'splicf' offset 0) r
  order by 3, 6 nulls first)";

sql::Parameter key_after(const Term& cursor) {
  return sql::bytea(Bytes(cursor.is_binary() ? cursor.bytes() : ""));
}

StoreResult states_in(const Bytes& prefix, const postgres::Outcome& outcome) {
  std::vector<Term> page;
  Term next = atom("done");
  for (const postgres::Scanned& row : postgres::scan_result(outcome.results)) {
    next = binary(row.key.name);
    if (!row.label.starts_with(prefix)) continue;
    const Result<Term> name = decode_whole(row.label);
    if (!name || postgres::row_key(*name).digest != row.key.name)
      return StoreResult::permanent("the name of a child is damaged in PostgreSQL");
    page.push_back(
        tuple((*name)[1], row.state ? Term::binary_view(*row.state->bytes, row.state->bytes)
                                    : error_answer(binary(damage_in_database(*name, Term())))));
  }
  return StoreResult::ok(Term::list(std::move(page)), next);
}

}  // namespace

void DatabaseScan::read(ProcessContext& context, const Term& supervisor, const Term& cursor,
                        Contents contents, StoreAnswer then) {
  Bytes prefix = external_form(tuple(supervisor, Term()));
  prefix.pop_back();  // The id [] is one byte.
  sql::Statement statement{
      kScanSupervisor,
      {key_after(cursor), sql::bytea(external_form(Term())), sql::bigint(kPageStates),
       sql::bigint(kPageBytes), sql::bytea(prefix), sql::boolean(contents == Contents::if_marked)}};
  const auto conclude = [prefix](ProcessContext&, const postgres::Outcome& outcome) {
    return states_in(prefix, outcome);
  };
  scans_.submit(context,
                {{std::move(statement)}, conclude, std::move(then), postgres::kWriteTimeout});
}

void DatabaseScan::list_owners(ProcessContext& context, const Wanted& is_wanted, const Term& cursor,
                               StoreAnswer then) {
  const auto conclude = [is_wanted](ProcessContext&, const postgres::Outcome& outcome) {
    std::vector<Term> owners;
    Term next = atom("done");
    for (const sql::Row& row : outcome.results[0]) {
      const Result<Term> name = decode_whole(row.bytes(1));
      if (row.boolean(2) && name && name->is_tuple(2) && is_wanted((*name)[0]))
        owners.push_back((*name)[0]);
      next = binary(row.bytes(0));
    }
    return StoreResult::ok(Term::list(std::move(owners)), next);
  };
  sql::Statement statement{postgres::kListChildren,
                           {key_after(cursor), sql::bytea(external_form(Term()))}};
  scans_.submit(context,
                {{std::move(statement)}, conclude, std::move(then), postgres::kWriteTimeout});
}

}  // namespace supervisorring
