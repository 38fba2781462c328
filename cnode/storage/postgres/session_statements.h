// The statements by which a member opens and keeps its session. $1 is always the member's id.
//
// A member is alive while its lease has not expired. One with a connection of its own must also
// hold the advisory lock on its id, so its death shows at once. One behind a pooler has that lock
// and its settings only within each transaction, and polls `changes` in place of LISTEN.
//
// Leases are times of the server's clock, and kFollowClock moves them when that is set. Until then,
// a member whose own lease seems to have expired does not believe that of another.
//
// Setting the clock therefore ends no lease, and prolongs one by at most 5 s. For 5 s after an
// outage or a restart of the server, only a released claim can be taken. Deleting a child of a dead
// member fails with `running` during that time.
//
// Behind a pooler, a member hears of a new or deleted dynamic child within half a second. The
// server also plans most statements anew each time, which slows activations more than saves.
//
// A `synchronous_commit` of `off` or `local` is raised to `on`, so that a synchronous standby has
// every acknowledged write.
#pragma once

namespace supervisorring::postgres {

// $2 is the schema, $3 limits the settings to this transaction, and $4 takes the member's lock for
// it. Plans are made once, often while the tables are empty, so they must use the indexes. An
// acknowledged write has to be on the disks of the server and its synchronous standbys.
inline constexpr const char* kConfigure = R"(
  select set_config('search_path', quote_ident($2), $3),
         set_config('default_transaction_isolation', 'read committed', $3),
         set_config('lock_timeout', '50ms', $3),
         set_config('client_min_messages', 'warning', $3),
         set_config('plan_cache_mode', 'force_generic_plan', $3),
         set_config('enable_seqscan', 'off', $3),
         set_config('enable_hashjoin', 'off', $3),
         set_config('enable_mergejoin', 'off', $3),
         set_config('jit', 'off', $3),
         case when current_setting('synchronous_commit') in ('off', 'local')
              then set_config('synchronous_commit', 'on', $3) end,
         case when $4 then pg_advisory_xact_lock($1) end)";

inline constexpr const char* kWaitBriefly = "select set_config('lock_timeout', '2ms', true)";
inline constexpr const char* kWaitLong = "select set_config('lock_timeout', '3s', true)";
// A member that hangs during a backup must not hold back the vacuum for ever.
inline constexpr const char* kLimitSnapshot =
    "select set_config('idle_in_transaction_session_timeout', '2min', true)";

// ---- opening ---------------------------------------------------------------------------------

// Returns whether the schema $2 has tables, whether they have revision 2, and whether it is usable.
inline constexpr const char* kFindTables = R"(
  select bool_or(relname = 'supervisorring_store'), bool_or(relname = 'receipts'),
         current_schema() is not null
  from pg_class where relname in ('supervisorring_store', 'receipts')
    and relnamespace = (select oid from pg_namespace where nspname = $2))";

// Returns the identity, the version and the member's last receipt.
inline constexpr const char* kInspect = R"(
  select identity::text, version::bigint, (select serial from receipts where member = $1)
  from supervisorring_store)";

// Ends the member's previous session if $2, and those of members with expired leases, since they
// may hold locks. A pooled connection is ended only if it is stuck in the member's transaction.
inline constexpr const char* kEndSessions = R"(
  with ended as materialized (
    select id, pooled from members
    where case when id = $1 then $2 else expires < now() end
      and ($2 or exists (select from members where id = $1 and expires >= now()))
    union select $1, true where $2)
  select pg_terminate_backend(l.pid)
  from ended, lateral (
    select pid from pg_locks join pg_stat_activity using (pid)
    where locktype = 'advisory' and mode = 'ExclusiveLock' and granted and objsubid = 1
      and (classid::bigint << 32 | objid::bigint) = ended.id
      and (pooled is not true or coalesce(xact_start, state_change)
           not between now() - interval '1 s' and clock_timestamp())
      and usename = session_user and datname = current_database() and pid <> pg_backend_pid()
    offset 0) l)";

inline constexpr const char* kLockMember = "select pg_advisory_lock($1)";
inline constexpr const char* kListen =
    "do $$ begin execute format('listen %I', current_schema()); end $$";

// Members register one at a time.
inline constexpr const char* kLockSchema =
    "select pg_advisory_xact_lock(hashtext('supervisorring'), hashtext(current_schema()))";

// Fails if a cluster with another name than $2 uses the schema, or is about to reconnect.
inline constexpr const char* kCheckCluster = R"(
  select fail(format('the schema %s is in use by %s of the cluster "%s", and this node belongs '
                     'to "%s": give each cluster its own store_schema',
                     current_schema(), node, cluster, $2))
  from (select * from members
        where id <> $1 and cluster <> $2 and btrim(cluster, E' \t\r\n"''') not in ('', $2)
          and (expires between now() - interval '10 s' and now() + interval '1 minute'
               or pg_postmaster_start_time() between now() - interval '10 s' and now())
        order by node limit 1) other)";

// Skips a serial number, so that no transaction of an earlier connection can commit any more.
// Returns the number, the server's start time, and the first cursor for kReadChanges.
inline constexpr const char* kFirstReceipt = R"(
  with forgotten as (
    delete from receipts where (member, lap) in (
      select member, lap from receipts
      where at < now() - interval '2 days' and member <> $1
        and member not in (select id from members)
      for update skip locked)),
  trimmed as (
    delete from changes where (xid, key) in (
      select xid, key from changes where at < now() - interval '1 minute'
      order by at limit 100000 for update skip locked)),
  last as (delete from receipts where member = $1 returning serial)
  insert into receipts select $1, n / 64, n, now()
  from (select coalesce(max(serial), 0) + 2 as n from last) next
  returning serial, timestamptz_send(pg_postmaster_start_time()), pg_current_snapshot()::text)";

// Raises the epochs to the time in microseconds, and at least to $2. They are drawn more slowly
// than that, so they pass those that a server has forgotten. The margin keeps setval() from undoing
// a concurrent nextval().
inline constexpr const char* kRaiseEpochs = R"(
  select setval('next_epoch', wanted) from next_epoch,
    (select greatest($2, (extract(epoch from clock_timestamp()) * 1e6)::bigint) as wanted) time
  where last_value < wanted - 100000)";

// ---- while it is open ------------------------------------------------------------------------

// Ends every transaction. It fails unless the last receipt is $2 and the server has started at $3.
// It also fixes `synchronous_commit` until the commit, since a reload can change that at any time.
inline constexpr const char* kNextReceipt = R"(
  select next_receipt($1, $2, $3), set_config('synchronous_commit',
    case when current_setting('synchronous_commit') in ('off', 'local') then 'on'
         else current_setting('synchronous_commit') end, true))";

// Returns the server's time. $2 is the last result or 0, $3 the time that has elapsed since, and $4
// the lease, all in milliseconds. If the clock has jumped ahead, the others' leases jump with it.
// If it has gone back, they end one lease from now.
inline constexpr const char* kFollowClock = R"(
  with clock as materialized (
    select at, at + $4 * interval '1 ms' as latest,
           greatest(at - to_timestamp(($2 + $3) / 1e3), interval '0') as jump
    from clock_timestamp() at),
  moved as (
    update members set expires = least(expires + jump, latest) from clock where id in (
      select id from members m, clock
      where id <> $1 and (expires > latest + interval '1 s'
                          or $2 > 0 and jump > interval '1 s' and expires > to_timestamp($2 / 1e3))
      for update of m skip locked))
  select (extract(epoch from at) * 1e3)::bigint from clock)";

// $2 is the node's name, $3 the lease in milliseconds, $4 tells of a pooler, and $5 is the
// cluster's name. Returns the last epoch. The oldest changes are left to kFirstReceipt, because a
// long snapshot keeps all that were deleted in the index.
inline constexpr const char* kRenewLease = R"(
  with forgotten as (
    delete from members where id in (
      select id from members where expires < now() - interval '1 minute' and id <> $1
      for update skip locked)),
  trimmed as (
    delete from changes where (xid, key) in (
      select xid, key from changes
      where at between now() - interval '70 s' and now() - interval '1 minute'
      order by at limit 10000 for update skip locked))
  insert into members values ($1, $2, clock_timestamp() + $3 * interval '1 ms', $4, $5)
  on conflict (id) do update set expires = excluded.expires, pooled = $4
  returning (select last_value from next_epoch))";

inline constexpr const char* kLiveMembers = "select node from members where expires > now()";

// Returns the next cursor, and then what other members have announced since the cursor $2.
inline constexpr const char* kReadChanges = R"(
  select pg_current_snapshot()::text, 0
  union all
  select encode(key, 'hex'), 1 from changes
  where (xid >= pg_snapshot_xmax($2::pg_snapshot)
         or xid = any(array(select pg_snapshot_xip($2::pg_snapshot)))) and member <> $1
  order by 2)";

}  // namespace supervisorring::postgres
