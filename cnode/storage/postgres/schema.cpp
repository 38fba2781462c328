#include "storage/postgres/schema.h"

namespace supervisorring::postgres {
namespace {

// A dollar sign could end the quotation of the enclosing block.
std::string literal(std::string_view text) {
  std::string quoted = "E'";
  for (const char each : text) {
    if (each == '\'' || each == '\\') quoted += each;
    if (each == '$') quoted += "\\044";
    else quoted += each;
  }
  return quoted + "'";
}

constexpr const char* kGrant = R"(
  execute format('grant usage on schema %I to %I', current_schema(), grantee);
  execute format('grant select, insert, update, delete on supervisorring_store, '
                 'supervisorring_revision, members, receipts, changes, children, states, '
                 'side_rows, epochs, repeats to %I', grantee);
  execute format('grant all on sequence next_claim, next_epoch to %I', grantee);
  execute format('grant execute on function fail, announce, next_receipt, save_states to %I',
                 grantee);)";

}  // namespace

std::string migration_script(std::string_view schema, std::string_view role) {
  std::string script =
      "do $migration$\ndeclare\n"
      "  old_path text := current_setting('search_path');\n"
      "  old_timeout text := current_setting('lock_timeout');\n";
  if (!role.empty()) script += "  grantee text := " + literal(role) + ";\n";
  script +=
      "begin\n  perform set_config('search_path', quote_ident(" + literal(schema) + "), true);";
  for (const char* const step : kMigrations) script.append(step).append(";");
  if (!role.empty()) script += kGrant;
  return script +
         "\n  perform set_config('search_path', old_path, true);\n"
         "  perform set_config('lock_timeout', old_timeout, true);\nend $migration$;\n";
}

}  // namespace supervisorring::postgres
