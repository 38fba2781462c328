// The statements on the tables of schema.h. $1 is the member's id, and $2 usually a child's key.
//
// Each may run twice, if the reply to its commit was lost. A notification names a child whose spec,
// epoch or holder others have to read again.
#pragma once

// Defines `seen`: the child's row, and whether this member may take it. $3 is false while this
// member is patient after an outage, and $4 the patience after a restart of the server, in ms.
#define SUPERVISORRING_SEEN                                                \
  "with seen as materialized ("                                            \
  "  select c.holder, m.node, case"                                        \
  "    when c.holder is null or c.holder = $1 then true"                   \
  "    when not $3 or pg_postmaster_start_time()"                          \
  "      between now() - $4 * interval '1 ms' and now() then false"        \
  "    when m.id is null or m.expires < now() and not exists ("            \
  "      select from members where id = $1 and expires < now()) then true" \
  "    when m.pooled then false"                                           \
  "    else pg_try_advisory_xact_lock_shared(m.id) end as free"            \
  "  from children c left join members m on m.id = c.holder where c.key = $2)"

#define SUPERVISORRING_HELD_ROWS(rows)                                                      \
  "with held as materialized (select from children where key = $2 and (holder = $1 or $4))" \
  " select null::bytea, null::bytea, null::bytea, null::bigint from held"                   \
  " union all select bytes, checksum, name, due from held, " rows " r"

#define SUPERVISORRING_IS_SAVED                                  \
  "exists (select from children where key = $2 and holder = $1)" \
  " and ($4 = '' or $4 = (select checksum from states where key = $2 and part = $3))"

#define SUPERVISORRING_NOTIFY "announce(key, $1)"

// The server draws the epochs, so it also computes their checksums. `e` is a row of `epochs`.
#define SUPERVISORRING_EPOCH_SUM(epoch) "substr(sha256(e.key || int8send(" epoch ")), 1, 8)"
#define SUPERVISORRING_EPOCH_IS_INTACT \
  "coalesce(e.checksum = " SUPERVISORRING_EPOCH_SUM("e.epoch") ", true)"

namespace supervisorring::postgres {

// ---- claims ----------------------------------------------------------------------------------

// $5 is the name, and $6 demands that the child has a spec. Returns one row: the new claim or NULL,
// and the holder's node.
inline constexpr const char* kClaim = SUPERVISORRING_SEEN R"(,
  taken as (
    update children c set holder = $1, claim = nextval('next_claim'), hop = 0 from seen
    where c.key = $2 and seen.free and c.holder is not distinct from seen.holder
      and (c.spec is not null or not $6)
    returning c.claim),
  made as (
    insert into children (key, name, holder, claim)
    select $2, $5, $1, nextval('next_claim') where not $6 and not exists (select from seen)
    on conflict do nothing returning claim)
  select coalesce((select claim from taken), (select claim from made)), (select node from seen))";

// Takes hop $4 of claim $3. If that is void, this member does not hold the child by an older claim
// either. Returns the claim and the hop.
inline constexpr const char* kTransfer = R"(
  with moved as (
    update children set
      holder = case when claim = $3 and (hop < $4 or hop = $4 and holder = $1) then $1 end,
      hop = case when claim = $3 then greatest(hop, $4) else hop end
    where key = $2 and (holder = $1 or claim = $3 and hop < $4)
    returning holder, claim, hop)
  select claim, hop from moved where holder is not null)";

// Replaces this member's claim, which voids the hops that it has handed out. Returns as kTransfer.
inline constexpr const char* kRenewClaim = R"(
  update children set claim = nextval('next_claim'), hop = 0 where key = $2 and holder = $1
  returning claim, hop)";

// Follows a claim as a statement of its own, so that it sees the previous holder's last write.
inline constexpr const char* kDescribe = R"(
  select spec, exists (select from states s where s.key = $2),
         (select epoch from epochs e where e.key = $2 and )" SUPERVISORRING_EPOCH_IS_INTACT R"()
  from children where key = $2)";

// Releases the keys $2, and deletes the empty rows among them whose entry in $3 is not empty. Later
// claims and epochs are higher all the same, since they come from sequences.
inline constexpr const char* kRelease = R"(
  with dropped as (
    delete from children c using unnest($2, $3) r (key, drops)
    where c.key = r.key and drops <> '' and holder = $1 and spec is null
      and not exists (select from states s where s.key = c.key offset 0)
    returning c.key)
  update children set holder = null
  where key = any($2) and holder = $1 and key not in (table dropped))";

inline constexpr const char* kHeldNames = "select name from children where holder = $1";

inline constexpr const char* kCurrentClaim = "select claim, hop from children where key = $2";

// Fails the transaction unless the child has hop $4 of claim $3, and keeps it so until the end.
inline constexpr const char* kKeepClaim = R"(
  select fail('the child has been claimed again') where not exists (
    select from children where key = $2 and claim = $3 and hop = $4 for share))";

// Deletes a child that this member holds, or that is free and still has hop $6 of claim $5. Returns
// a row if the child stays.
inline constexpr const char* kDelete = SUPERVISORRING_SEEN R"(,
  deleted as (
    delete from children c using seen
    where c.key = $2 and seen.free and (c.holder is null or c.holder = seen.holder)
      and (c.holder = $1 or c.claim = $5 and c.hop = $6)
    returning c.key, case when c.spec is not null then )" SUPERVISORRING_NOTIFY R"( end)
  select from seen where not exists (select from deleted))";

// ---- states and epochs -----------------------------------------------------------------------

// Returns nothing unless this member holds the child, or $4 says that it need not. Otherwise it
// returns a row without a name for the state of the part $3, and the side rows. It leaves out
// the lazy ones, unless $5 is true.
inline constexpr const char* kRead = R"(
  with held as materialized (select from children where key = $2 and (holder = $1 or $4))
  select state, checksum, null::bytea, null::bigint
  from held left join states on key = $2 and part = $3
  union all
  select bytes, checksum, name, due from held, side_rows
  where key = $2 and part = $3 and name < case when $5 then 'l'::bytea else 'k' end
  union all
  select bytes, checksum, name, due from held, side_rows
  where key = $2 and part = $3 and name >= 'l')";

// These return what kRead does, but no state, and only those side rows: the ones named in $5, or
// the first or last $7 from the name $5 up to $6.
inline constexpr const char* kReadNamedRows = SUPERVISORRING_HELD_ROWS(
    "unnest($5) w (wanted), lateral (select * from side_rows"
    " where key = $2 and part = $3 and name = wanted offset 0)");
inline constexpr const char* kReadFirstRows = SUPERVISORRING_HELD_ROWS(
    "(select * from side_rows where key = $2 and part = $3 and name >= $5 and name < $6"
    " order by name limit $7)");
inline constexpr const char* kReadLastRows = SUPERVISORRING_HELD_ROWS(
    "(select * from side_rows where key = $2 and part = $3 and name >= $5 and name < $6"
    " order by name desc limit $7)");

// Takes arrays of keys, parts, states and checksums, and returns the positions that it has written.
inline constexpr const char* kSave = "select save_states($1, $2, $3, $4, $5)";

// The same for heads (storage/interface/spliced_state.h). $6 has the checksums of those that they
// may replace.
inline constexpr const char* kSaveSplices = R"(
  with held as materialized (
    select r.* from unnest($2, $3, $4, $5, $6) with ordinality r (key, part, head, own, before, n)
    join children c using (key) where c.holder = $1
      and (select checksum from states s where s.key = r.key and s.part = r.part) in (before, own)
    for share of c),
  written as (
    insert into states select key, part, head, own from held
    on conflict (key, part) do update set state = excluded.state, checksum = excluded.checksum)
  select n from held)";

// These follow a save, whose lock keeps the holder the same. $3 is the part, and $4 is empty, or
// the checksum that shows that kSaveSplices has written. The other parameters are the columns of
// the rows, whose names differ.
inline constexpr const char* kEraseLazyRows = R"(
  delete from side_rows where key = $2 and part = $3 and name >= 'k' and name < 'l'
    and )" SUPERVISORRING_IS_SAVED;
inline constexpr const char* kEraseNamedRows = R"(
  delete from side_rows where ctid = any(array(
    select found.ctid from unnest($5) w (wanted), lateral (
      select ctid from side_rows where key = $2 and part = $3 and name = wanted offset 0) found))
    and )" SUPERVISORRING_IS_SAVED;
inline constexpr const char* kPutSideRows = R"(
  insert into side_rows
  select $2, $3, name, ('x' || encode(due, 'hex'))::bit(64)::bigint, bytes, checksum
  from unnest($5, $6, $7, $8) r (name, due, bytes, checksum) where )" SUPERVISORRING_IS_SAVED R"(
  on conflict (key, part, name) do update
  set due = excluded.due, bytes = excluded.bytes, checksum = excluded.checksum)";

// It follows kSave. $3 is the part.
inline constexpr const char* kEraseSplices = R"(
  delete from side_rows where key = $2 and part = $3 and name > 'splice' and name < 'splicf'
    and exists (select from children where key = $2 and holder = $1))";

// Returns at most $7 side rows that follow ($2, $3, $4, $5) and are due by $6.
inline constexpr const char* kDue = R"(
  select due, key, part, name, (select c.name from children c where c.key = r.key) as label
  from side_rows r where due <> 0 and (due, key, part, name) > ($2, $3, $4, $5) and due <= $6
  order by due, key, part, name limit $7)";

// $3 is true for a candidate, whose epoch the holder has to hear of. Returns no row if another
// member holds the child, and NULL if its last epoch is damaged.
inline constexpr const char* kNextEpoch = R"(
  with held as materialized (
    select key from children where key = $2 and (holder = $1 or $3) for share),
  written as (
    insert into epochs as e
    select key, n, )" SUPERVISORRING_EPOCH_SUM("n") R"(
    from (select key, nextval('next_epoch') as n from held) e
    on conflict (key) do update set (epoch, checksum) = (
      select n, )" SUPERVISORRING_EPOCH_SUM("n") R"(
      from (select greatest(nextval('next_epoch'), e.epoch + 1) as n) drawn)
    where )" SUPERVISORRING_EPOCH_IS_INTACT R"(
    returning epoch, case when $3 then )" SUPERVISORRING_NOTIFY R"( end)
  select (select epoch from written) from held)";

// Returns the children after the key $2, and whether each has a state for the part $3.
inline constexpr const char* kListChildren = R"(
  select key, name, exists (select from states s where s.key = c.key and s.part = $3)
  from children c where key > $2 order by key limit 2000)";

// ---- specs -----------------------------------------------------------------------------------

// $3 is the name, $4 the spec, and $5 and $6 are its request and attempt. Only the holder replaces
// a spec. Returns whether it wrote, and whether the attempt is void.
inline constexpr const char* kAddSpec = R"(
  with later as materialized (select from repeats where request = $5 and attempt > $6),
  written as (
    insert into children as c (key, name, spec) select $2, $3, $4 where not exists (table later)
    on conflict (key) do update set spec = excluded.spec where c.spec is null or c.holder = $1
    returning )" SUPERVISORRING_NOTIFY R"()
  select exists (table written), exists (table later))";

// Follows a claim. $3 is the spec, and $4 and $5 are its request and attempt. Returns a row if it
// wrote.
inline constexpr const char* kAddClaimedSpec = R"(
  update children set spec = $3 where key = $2 and holder = $1 and spec is null
    and not exists (select from repeats where request = $4 and attempt > $5)
  returning )" SUPERVISORRING_NOTIFY;

// Takes back the spec $3, unless another member has taken the child over.
inline constexpr const char* kEraseClaimedSpec = R"(
  update children set spec = null where key = $2 and holder = $1 and spec = $3
  returning )" SUPERVISORRING_NOTIFY;

// $2 is the request, and $3 the attempt.
inline constexpr const char* kVoidAttempts = R"(
  with forgotten as (
    delete from repeats where request in (
      select request from repeats where at < now() - interval '7 days' and request <> $2
      for update skip locked))
  insert into repeats as r values ($2, $3, now())
  on conflict (request) do update set attempt = greatest(r.attempt, $3))";

inline constexpr const char* kAllSpecs = "select name, spec from children where spec is not null";

inline constexpr const char* kReadChildren = R"(
  select key, name, spec, holder = $1,
    (select epoch from epochs e where e.key = c.key and )" SUPERVISORRING_EPOCH_IS_INTACT R"()
  from children c where key = any($2))";

// ---- backups ---------------------------------------------------------------------------------

// It only serves to show progress, so a large table is estimated.
inline constexpr const char* kCountRecords = R"(
  select case when reltuples > 1e6 then reltuples::bigint else (select count(*) from states) end
         + (select count(*) from children where spec is not null)
  from pg_class where oid = 'states'::regclass)";

// Returns the states that follow the key $2 and the part $3: at most $4, of about $5 bytes. Each
// is followed by its side rows, of which it looks at $6. A state with that many, or with over $7
// bytes of them, ends the page. Its last column is not NULL, and only its splices follow.
inline constexpr const char* kExportStates = R"(
  with recursive page (key, part, states, bytes, rows, is_large) as (
    select $2, $3, 0, 0::bigint, 0::bigint, false
    union all
    select s.key, s.part, states + 1, p.bytes + s.bytes + r.bytes, p.rows + r.rows,
           r.rows = $6 and $6 > 0 or r.bytes > $7
    from page p,
      lateral (select key, part, length(state) as bytes from states
               where (key, part) > (p.key, p.part) order by key, part limit 1) s,
      lateral (select count(*) as rows, coalesce(sum(length(bytes)), 0) as bytes from (
        select bytes from side_rows where key = s.key and part = s.part order by name limit $6) x) r
    where states < $4 and p.rows < $4 and p.bytes < $5 and not is_large)
  select state, checksum, key, part, (select name from children c where c.key = p.key),
         null::bytea, case when is_large then 0::bigint end
  from page p, lateral (
    select state, checksum from states where key = p.key and part = p.part offset 0) s
  where states > 0
  union all
  select r.bytes, checksum, key, part, null, name, due from page p, lateral (
    select bytes, checksum, name, due from side_rows where key = p.key and part = p.part
      and name >= case when is_large then 'splice'::bytea else '' end
      and (name < 'splicf' or not is_large) offset 0) r
  where states > 0 and $6 > 0
  order by 3, 4, 6 nulls first)";
// Returns the side rows of the part $3 from the name $4: at most $5, of about $6 bytes.
inline constexpr const char* kExportRows = R"(
  select bytes, checksum, name, due from (
    select *, sum(length(bytes)) over (order by name) - length(bytes) as before from (
      select * from side_rows where key = $2 and part = $3 and name >= $4
      order by name limit $5) first) summed
  where before < $6 order by name)";
// Returns the specs that follow the key $2: at most $4, of about $5 bytes.
inline constexpr const char* kExportSpecs = R"(
  select key, name, spec from (
    select *, sum(length(spec)) over (order by key) - length(spec) as before
    from children where key > $2 and spec is not null order by key limit $4) page
  where before < $5 order by key)";

// Also returns the snapshot that the page is from.
inline constexpr const char* kLastEpoch =
    "select last_value, pg_current_snapshot()::text from next_epoch";

// A restore needs many rows at once, so it has to wait longer than the members that write them.
inline constexpr const char* kOutwaitWriters = "select set_config('lock_timeout', '500ms', true)";
// An import in pieces is not repeated, and holds up no other request while it waits.
inline constexpr const char* kOutwaitLongWriters = "select set_config('lock_timeout', '8s', true)";

// The lock on the table keeps out kNextEpoch, so that the sequence cannot be set back.
inline constexpr const char* kLockEpochs =
    "do $$ begin lock table epochs in exclusive mode; end $$";
inline constexpr const char* kReserveEpochs = R"(
  select setval('next_epoch', greatest($2, last_value)) from next_epoch)";

// Makes or locks the child's row, whose name is $3. $4 allows mending its name and its epoch.
inline constexpr const char* kPrepareImport = R"(
  with mended as (
    delete from epochs e where key = $2 and $4 and not )" SUPERVISORRING_EPOCH_IS_INTACT R"()
  insert into children as c (key, name) values ($2, $3)
  on conflict (key) do update set name = $3 where $4 and c.name <> $3)";

// It follows the lock as a statement of its own, so that it sees the holder's last write.
inline constexpr const char* kEraseSideRows = "delete from side_rows where key = $2 and part = $3";

// $3 is the part, $4 the state, $5 its checksum, and $6 allows overwriting. Returns a row if it
// wrote, and then has fenced the holder. $7 to $10 are the columns of the side rows.
inline constexpr const char* kImportState = R"(
  with written as (
    insert into states values ($2, $3, $4, $5)
    on conflict (key, part) do update set state = $4, checksum = $5 where $6 returning 1),
  beside as (
    insert into side_rows
    select $2, $3, name, ('x' || encode(due, 'hex'))::bit(64)::bigint, bytes, checksum
    from written, unnest($7, $8, $9, $10) r (name, due, bytes, checksum))
  update children set holder = null, claim = nextval('next_claim'), hop = 0
  where key = $2 and exists (select from written) returning )" SUPERVISORRING_NOTIFY;

// Adds the side rows $4 to $7, and returns a row, if kImportState has written in this transaction.
inline constexpr const char* kImportMoreRows = R"(
  with written as materialized (
    select from states where key = $2 and part = $3 and xmin = pg_current_xact_id()::xid),
  beside as (
    insert into side_rows
    select $2, $3, name, ('x' || encode(due, 'hex'))::bit(64)::bigint, bytes, checksum
    from written, unnest($4, $5, $6, $7) r (name, due, bytes, checksum))
  select from written)";

// These two import arrays of states that have no side rows and overwrite nothing. The
// first takes keys and names, and the second keys, parts, states and checksums. That one returns
// each key that it has written, and whether it has fenced. A child that was never claimed needs no
// fence.
inline constexpr const char* kPrepareImports = R"(
  insert into children as c (key, name) select distinct on (key) * from unnest($2, $3) r (key, name)
  on conflict (key) do update set name = c.name where false)";
inline constexpr const char* kImportNewStates = R"(
  with written as (
    insert into states select * from unnest($2, $3, $4, $5) on conflict do nothing returning key),
  fenced as (
    update children set holder = null, claim = nextval('next_claim'), hop = 0
    where key = any(array(table written)) and claim <> 0
    returning key, )" SUPERVISORRING_NOTIFY R"()
  select key, key in (select key from fenced) from written)";

// Deletes the state of the part $3 with its side rows, and fences the holder.
inline constexpr const char* kEraseState = R"(
  with erased as (delete from states where key = $2 and part = $3 returning 1)
  update children set holder = null, claim = nextval('next_claim'), hop = 0
  where key = $2 and exists (select from erased) returning )" SUPERVISORRING_NOTIFY;

// $3 is the spec. Returns a row if the child had none.
inline constexpr const char* kImportSpec = R"(
  update children set spec = $3 where key = $2 and spec is null returning )" SUPERVISORRING_NOTIFY;

}  // namespace supervisorring::postgres

#undef SUPERVISORRING_EPOCH_IS_INTACT
#undef SUPERVISORRING_EPOCH_SUM
#undef SUPERVISORRING_HELD_ROWS
#undef SUPERVISORRING_IS_SAVED
#undef SUPERVISORRING_NOTIFY
#undef SUPERVISORRING_SEEN
