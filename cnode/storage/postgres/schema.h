// The tables, and the migrations that make them in the one schema of the search path.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace supervisorring::postgres {

// `name` is {Supervisor, Id}. It, `spec`, `part` and `state` are in the external term format.
// `claim` and `hop` are described in storage/postgres/postgres_store.h, `repeats` in
// otp/supervisor/start_attempt.h.
inline constexpr const char* kCreateTables = R"(
  do $$
  declare
    wanted text := (parse_ident(current_setting('search_path')))[1];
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
        insert into supervisorring_store values (2, gen_random_uuid());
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
  end $$)";

// Brings the tables from revision 0, which kCreateTables makes, to revision 1. Members refuse
// another version of the schema, and work with any later revision.
//
// A checksum is NULL in a row that has not been written since revision 0.
inline constexpr const char* kReviseTables = R"(
  do $$
  begin
    if to_regclass('supervisorring_revision') is not null then return; end if;
    perform pg_advisory_xact_lock(hashtext('supervisorring'), hashtext(current_schema()));
    if exists (select from pg_tables
               where schemaname = current_schema() and tablename = 'supervisorring_revision') then
      return;
    end if;
    set local lock_timeout = '200ms';
    lock table members, children, states, epochs;
    create table supervisorring_revision (revision integer not null);
    insert into supervisorring_revision values (1);
    alter table states add checksum bytea;
    alter table epochs add checksum bytea;
    create table side_rows (
      key bytea, part bytea, name bytea, due bigint not null, bytes bytea not null,
      checksum bytea not null,
      primary key (key, part, name), foreign key (key, part) references states on delete cascade);
    create index side_rows_by_due on side_rows (due, key, part, name) where due <> 0;
  end $$)";

// Brings the tables to revision 2, which works through a pooler. All other members wait while this
// waits for its locks, so it soon gives up.
//
// `pooled` is NULL for members of earlier revisions. A receipt changes its key every 64 updates, so
// that a long snapshot does not leave one ever longer chain of row versions. A function keeps its
// plans where a pooler keeps no prepared statements.
//
// The lock in save_states() makes a takeover wait for the commit, and a write that has waited for
// one fail. next_receipt() extends the lock timeout, since a commit with a notification takes a
// lock that all sessions share.
inline constexpr const char* kReviseForPoolers = R"(
  do $$
  begin
    perform pg_advisory_xact_lock(hashtext('supervisorring'), hashtext(current_schema()));
    if (select revision from supervisorring_revision) >= 2 then return; end if;
    set local lock_timeout = '200ms';
    lock table members, children, epochs;
    truncate supervisorring_revision;
    insert into supervisorring_revision values (2);
    alter table members add pooled boolean, add cluster text;
    create index children_with_specs on children (key) where spec is not null;
    create table receipts (
      member bigint, lap bigint, serial bigint not null, at timestamptz not null,
      primary key (member, lap)
    ) with (fillfactor = 10);
    create table changes (
      key bytea, member bigint not null, xid xid8 default pg_current_xact_id(),
      at timestamptz not null default clock_timestamp(), primary key (xid, key));
    create index changes_by_time on changes (at);
    create function fail(text) returns void language plpgsql as $body$
    begin
      raise '%', $1;
    end $body$;
    create function next_receipt(bigint, bigint, bytea) returns text language plpgsql as $body$
    begin
      update receipts set lap = ($2 + 1) / 64, serial = $2 + 1, at = now()
      where member = $1 and lap = $2 / 64 and serial = $2;
      if not found or timestamptz_send(pg_postmaster_start_time()) <> $3 then
        raise 'the server has been restarted, replaced or restored';
      end if;
      return set_config('lock_timeout', '3s', true);
    end $body$;
    create function save_states(bigint, bytea[], bytea[], bytea[], bytea[]) returns setof bigint
    language plpgsql as $body$
    begin
      return query with held as materialized (
        select r.* from unnest($2, $3, $4, $5) with ordinality r (key, part, state, checksum, n)
        join children c using (key) where c.holder = $1 for share of c),
      written as (
        insert into states select key, part, state, checksum from held
        on conflict (key, part) do update set state = excluded.state, checksum = excluded.checksum)
      select n from held;
    end $body$;
    create function announce(bytea, bigint) returns void language plpgsql as $body$
    begin
      insert into changes values ($1, $2) on conflict do nothing;
      perform pg_notify(current_schema(), encode($1, 'hex'));
    end $body$;
  end $$)";

// A table without a primary key needs this to be updated while a publication includes it.
inline constexpr const char* kSetReplicaIdentity = R"(
  do $$
  begin
    if (select relreplident = 'd' and pg_has_role(relowner, 'usage') from pg_class
        where oid = 'supervisorring_store'::regclass) then
      set local lock_timeout = '200ms';
      alter table supervisorring_store replica identity full;
    end if;
  end $$)";

// Each does nothing if it has been applied.
inline constexpr std::array kMigrations{kCreateTables, kReviseTables, kReviseForPoolers,
                                        kSetReplicaIdentity};
// Returns one statement that applies them, and grants what a member needs to the role, if any.
std::string migration_script(std::string_view schema, std::string_view role);

// Version 2 has the same tables as version 1, and may have side rows. Members of release 0.3 would
// ignore those, and they refuse this version when they connect. So this fails while one of them has
// a session. One that is connecting has read the version, and thereby delays the table's lock.
inline constexpr const char* kRaiseVersion = R"(
  do $$
  begin
    set local lock_timeout = '200ms';
    lock table supervisorring_store;
    perform fail(node || ' runs a release before 0.4 (upgrade all members to 0.4 first, or stop '
                         'them all and then upgrade)')
    from members where pooled is null and id in (
      select classid::bigint << 32 | objid::bigint from pg_locks
      where locktype = 'advisory' and granted and objsubid = 1
        and database = (select oid from pg_database where datname = current_database()));
    update supervisorring_store set version = 2 where version = 1;
  end $$)";

}  // namespace supervisorring::postgres
