// The tables, and the statements by which a member opens and keeps its session.
//
// In every statement $1 is the member's id. A member is alive while its lease has not expired and a
// session holds the advisory lock on its id.
#pragma once

namespace supervisorring::postgres {

// $2 is the schema. Plans are made once, often while the tables are empty, so they must use the
// indexes. An acknowledged write has to be on the server's disk.
inline constexpr const char* kConfigure = R"(
  select set_config('supervisorring.opening', $2, true),
         set_config('search_path', quote_ident($2), false),
         set_config('default_transaction_isolation', 'read committed', false),
         set_config('lock_timeout', '3s', false),
         set_config('client_min_messages', 'error', false),
         set_config('plan_cache_mode', 'force_generic_plan', false),
         set_config('enable_seqscan', 'off', false),
         set_config('enable_hashjoin', 'off', false),
         set_config('enable_mergejoin', 'off', false),
         set_config('jit', 'off', false),
         set_config('synchronous_commit',
                    coalesce(nullif(current_setting('synchronous_commit'), 'off'), 'on'), false))";

// `name` is {Supervisor, Id}. It, `spec`, `part` and `state` are in the external term format.
// `claim` and `hop` are described in persistence/database_store.h, `repeats` in
// rules/start_attempt.h.
inline constexpr const char* kCreateTables = R"(
  do $$
  declare
    wanted text := current_setting('supervisorring.opening');
    found_version integer;
  begin
    if to_regclass('supervisorring_store') is null then
      perform pg_advisory_xact_lock(hashtext('supervisorring'), hashtext(wanted));
      if not exists (select from pg_namespace where nspname = wanted) then
        execute format('create schema %I', wanted);
      end if;
      if not exists (select from pg_tables
                     where schemaname = wanted and tablename = 'supervisorring_store') then
        create table supervisorring_store (version integer not null, identity uuid not null);
        insert into supervisorring_store values (1, gen_random_uuid());
        create table members (
          id bigint primary key, node text not null, expires timestamptz not null);
        create table children (
          key bytea primary key, name bytea not null, spec bytea,
          holder bigint, claim bigint not null default 0, hop bigint not null default 0
        ) with (fillfactor = 80);
        create table states (
          key bytea references children on delete cascade, part bytea, state bytea not null,
          primary key (key, part)
        ) with (fillfactor = 70);
        create table epochs (
          key bytea primary key references children on delete cascade, epoch bigint not null);
        create table repeats (
          request bytea primary key, attempt bigint not null, at timestamptz not null);
        create sequence next_claim;
        create sequence next_epoch;
      end if;
    end if;
    select version into strict found_version from supervisorring_store;
    if found_version not in (1, 2) then
      raise 'the schema % has version %, and this release knows only versions 1 and 2',
            wanted, found_version;
    end if;
    execute format('listen %I', wanted);
  end $$)";

// Brings the tables from revision 0, which kCreateTables makes, to revision 1. Members refuse
// another version of the schema, and work with any later revision.
//
// A checksum is NULL if a member of revision 0 has written the row last. Only those members set
// `supervisorring.schema`, so the triggers do not excuse a change by anybody else. They run after
// the update, since a trigger before it would lock each row first.
inline constexpr const char* kReviseTables = R"(
  do $$
  begin
    if to_regclass('supervisorring_revision') is not null then return; end if;
    perform pg_advisory_xact_lock(hashtext('supervisorring'), hashtext(current_schema()));
    if exists (select from pg_tables
               where schemaname = current_schema() and tablename = 'supervisorring_revision') then
      return;
    end if;
    lock table children, states, epochs;
    create table supervisorring_revision (revision integer not null);
    insert into supervisorring_revision values (1);
    alter table states add checksum bytea;
    alter table epochs add checksum bytea;
    create table side_rows (
      key bytea, part bytea, name bytea, due bigint not null, bytes bytea not null,
      checksum bytea not null,
      primary key (key, part, name), foreign key (key, part) references states on delete cascade);
    create index side_rows_by_due on side_rows (due, key, part, name) where due <> 0;
    create function forget_checksum() returns trigger language plpgsql as $body$
    begin
      if tg_table_name = 'states' then
        update states set checksum = null where key = new.key and part = new.part;
      else
        update epochs set checksum = null where key = new.key;
      end if;
      return null;
    end $body$;
    create trigger written_by_revision_0 after update of state on states for each row
      when (new.checksum = old.checksum and current_setting('supervisorring.schema', true) <> '')
      execute function forget_checksum();
    create trigger written_by_revision_0 after update of epoch on epochs for each row
      when (new.checksum = old.checksum and current_setting('supervisorring.schema', true) <> '')
      execute function forget_checksum();
  end $$)";

// Ends the member's previous session, whose transaction might otherwise commit later, and the
// sessions of members with expired leases, which may hold row locks.
inline constexpr const char* kEndSessions = R"(
  with ended as materialized (select id from members where expires < now() and id <> $1
                              union select $1 where $2)
  select pg_terminate_backend(l.pid)
  from ended, lateral (
    select pid from pg_locks join pg_stat_activity using (pid)
    where locktype = 'advisory' and mode = 'ExclusiveLock' and granted and objsubid = 1
      and (classid::bigint << 32 | objid::bigint) = ended.id
      and usename = session_user and datname = current_database() and pid <> pg_backend_pid()
    offset 0) l)";

// The second lock says that this member knows side rows.
inline constexpr const char* kLockMember = R"(
  select pg_advisory_lock($1), identity::text, pg_advisory_lock_shared(~$1)
  from supervisorring_store)";

// Version 2 has the same tables, and may have side rows. Members of 6ea0628 would ignore those, and
// they refuse this version when they connect. So it is set only while none of them has a lease or a
// session. One that is connecting has read the version, and thereby denies the table's lock.
inline constexpr const char* kEnableSideRows = R"(
  do $$
  begin
    if (select version from supervisorring_store) = 2 then return; end if;
    lock table supervisorring_store nowait;
    with held as materialized (
      select classid::bigint << 32 | objid::bigint as id from pg_locks
      where locktype = 'advisory' and granted and objsubid = 1)
    update supervisorring_store set version = 2 where not exists (
      select from members
      where (expires > now() or id in (table held)) and (~id) not in (table held));
  exception when lock_not_available then
    return;
  end $$)";
inline constexpr const char* kTakesSideRows = "select version = 2 from supervisorring_store";

// $2 is the node's name, and $3 the lease in milliseconds.
inline constexpr const char* kRenewLease = R"(
  with forgotten as (
    delete from members where id in (
      select id from members where expires < now() - interval '1 minute' and id <> $1
      for update skip locked))
  insert into members values ($1, $2, clock_timestamp() + $3 * interval '1 ms')
  on conflict (id) do update set expires = excluded.expires)";

}  // namespace supervisorring::postgres
