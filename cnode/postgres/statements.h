// The statements on the tables of schema.h. $1 is the member's id, and $2 usually a RowKey.
//
// Each may run twice, if the reply to its commit was lost. A notification names a child whose spec,
// epoch or holder others have to read again.
#pragma once

// Defines `seen`: the child's row, and whether this member may take it. $3 is false while this
// member is patient after an outage, and $4 the patience after a restart of the server, in ms.
#define SUPERVISORRING_SEEN                                                                 \
  "with seen as materialized ("                                                             \
  "  select c.holder, m.node, case"                                                         \
  "    when c.holder is null or c.holder = $1 then true"                                    \
  "    when not $3 or now() < pg_postmaster_start_time() + $4 * interval '1 ms' then false" \
  "    when m.id is null or m.expires < now() then true"                                    \
  "    else pg_try_advisory_xact_lock_shared(m.id) end as free"                             \
  "  from children c left join members m on m.id = c.holder where c.key = $2)"

#define SUPERVISORRING_NOTIFY "pg_notify(current_schema(), encode(key, 'hex'))"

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
         (select epoch from epochs e where e.key = $2)
  from children where key = $2)";

inline constexpr const char* kRelease = R"(
  update children set holder = null where key = any($2) and holder = $1)";

inline constexpr const char* kHeldNames = "select name from children where holder = $1";

// Returns a row if another member holds the child.
inline constexpr const char* kDelete = SUPERVISORRING_SEEN R"(,
  deleted as (
    delete from children c using seen
    where c.key = $2 and seen.free and (c.holder is null or c.holder = seen.holder)
    returning c.key, case when c.spec is not null then )" SUPERVISORRING_NOTIFY R"( end)
  select from seen where not exists (select from deleted))";

// ---- states and epochs -----------------------------------------------------------------------

// Returns a row if this member holds the child, or if $4 says that it need not. $3 is the part.
inline constexpr const char* kRestore = R"(
  select (select state from states s where s.key = $2 and s.part = $3)
  from children where key = $2 and (holder = $1 or $4))";

// The lock makes a takeover wait for the commit, and a write that has waited for one fail.
inline constexpr const char* kSave = R"(
  with held as materialized (
    select r.* from unnest($2, $3, $4) with ordinality r (key, part, state, position)
    join children c using (key) where c.holder = $1 for share of c),
  written as (
    insert into states select key, part, state from held
    on conflict (key, part) do update set state = excluded.state)
  select position from held)";

// $3 is true for a candidate, whose epoch the holder has to hear of.
inline constexpr const char* kNextEpoch = R"(
  with held as materialized (
    select key from children where key = $2 and (holder = $1 or $3) for share)
  insert into epochs select key, nextval('next_epoch') from held
  on conflict (key) do update set epoch = nextval('next_epoch')
  returning epoch, case when $3 then )" SUPERVISORRING_NOTIFY " end";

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
  select key, name, spec, holder = $1, (select epoch from epochs e where e.key = c.key)
  from children c where key = any($2))";

// ---- backups ---------------------------------------------------------------------------------

inline constexpr const char* kCountRecords = R"(
  select (select count(*) from states) + (select count(spec) from children))";

// These return what follows the key $2 and the part $3: at most $4 rows, of about $5 bytes.
inline constexpr const char* kExportStates = R"(
  select key, part, (select name from children c where c.key = page.key), state from (
    select *, sum(length(state)) over (order by key, part) - length(state) as before
    from states where (key, part) > ($2, $3) order by key, part limit $4) page
  where before < $5 order by key, part)";
inline constexpr const char* kExportSpecs = R"(
  select key, $3, name, spec from (
    select *, sum(length(spec)) over (order by key) - length(spec) as before
    from children where key > $2 and spec is not null order by key limit $4) page
  where before < $5 order by key)";

inline constexpr const char* kLastEpoch = "select last_value from next_epoch";

// The lock on the table keeps out kNextEpoch, so that the sequence cannot be set back.
inline constexpr const char* kLockEpochs =
    "do $$ begin lock table epochs in exclusive mode; end $$";
inline constexpr const char* kReserveEpochs = R"(
  select setval('next_epoch', greatest($2, last_value)) from next_epoch)";

inline constexpr const char* kMakeChild = R"(
  insert into children (key, name) values ($2, $3) on conflict do nothing)";

// $3 is the part, $4 the state, and $5 allows overwriting. Returns a row if it wrote, and then has
// fenced the holder.
inline constexpr const char* kImportState = R"(
  with written as (
    insert into states values ($2, $3, $4)
    on conflict (key, part) do update set state = excluded.state where $5 returning 1)
  update children set holder = null, claim = nextval('next_claim'), hop = 0
  where key = $2 and exists (select from written) returning )" SUPERVISORRING_NOTIFY;

// $3 is the spec. Returns a row if the child had none.
inline constexpr const char* kImportSpec = R"(
  update children set spec = $3 where key = $2 and spec is null returning )" SUPERVISORRING_NOTIFY;

}  // namespace supervisorring::postgres

#undef SUPERVISORRING_NOTIFY
#undef SUPERVISORRING_SEEN
