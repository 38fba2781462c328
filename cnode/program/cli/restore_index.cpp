#include "program/cli/restore_index.h"

#include <unistd.h>

#include <filesystem>

#include "otp/term/canonical.h"
#include "program/cli/backup_commands.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

Bytes index_key(const Term& name) { return external_form(with_sorted_maps(name)); }

}  // namespace

Term record_name(const Term& record) {
  if (is_child_record(record)) return tuple(record[0], tuple(record[1], record[2]));
  if (record.is_tuple() && record.size() >= 3 && record[1].is_tuple() && record[1].size() >= 2)
    return tuple(record[0], record[1]);
  throw admin::Refusal{ExitStatus::bad_input, "expected a record, got " + to_text(record, 200)};
}

std::size_t content_hash(const Term& record) {
  return std::hash<Term>()(is_child_record(record) ? record[3] : record.elements().back());
}

// SQLite creates the nameless file only when its cache of 2 MB is full. The transaction never ends.
RestoreIndex::RestoreIndex()
    : file_(":memory:", SQLITE_OPEN_READWRITE, "cannot write a temporary file (TMPDIR)") {
  // A container may have nowhere to write, and must still be able to restore.
  std::error_code unusable;
  const std::filesystem::path directory = std::filesystem::temp_directory_path(unusable);
  const bool can_write = !unusable && ::access(directory.c_str(), W_OK | X_OK) == 0;
  file_.execute(can_write ? "PRAGMA temp_store = FILE" : "PRAGMA temp_store = MEMORY");
  file_.execute(
      "CREATE TEMP TABLE wanted (name BLOB PRIMARY KEY, position, content_hash, is_blank)"
      " WITHOUT ROWID;"
      "CREATE TEMP TABLE surplus (name BLOB PRIMARY KEY) WITHOUT ROWID;"
      "BEGIN");
}

void RestoreIndex::want(const Term& name, Wanted wanted) {
  sqlite::Query(file_, "REPLACE INTO wanted VALUES (?, ?, ?, ?)", index_key(name), wanted.position,
                wanted.content_hash, std::size_t{wanted.is_blank ? 1U : 0U})
      .next();
}

std::optional<RestoreIndex::Wanted> RestoreIndex::wanted(const Term& name) {
  const Bytes key = index_key(name);
  sqlite::Query row(file_, "SELECT position, content_hash, is_blank FROM wanted WHERE name = ?",
                    key);
  if (!row.next()) return std::nullopt;
  return Wanted{row.number<std::size_t>(0), row.number<std::size_t>(1),
                row.number<std::size_t>(2) != 0};
}

std::size_t RestoreIndex::count_wanted() {
  return sqlite::number_of(file_, "SELECT count(*) FROM wanted");
}

void RestoreIndex::visit_wanted(const Visit& visit) {
  visit_names("SELECT name FROM wanted", visit);
}

void RestoreIndex::add_surplus(const Term& name) {
  sqlite::Query(file_, "REPLACE INTO surplus VALUES (?)", index_key(name)).next();
}

bool RestoreIndex::is_surplus(const Term& name) {
  return sqlite::Query(file_, "SELECT 1 FROM surplus WHERE name = ?", index_key(name)).next();
}

void RestoreIndex::visit_surplus(const Visit& visit) {
  visit_names("SELECT name FROM surplus", visit);
}

void RestoreIndex::visit_names(const char* query, const Visit& visit) {
  for (sqlite::Query rows(file_, query); rows.next();) {
    const Result<Term> name = decode_whole(rows.bytes(0));
    if (!name) file_.fail_as_corrupt(name.error());
    visit(*name);
  }
}

}  // namespace supervisorring
