#include "api/data/unserved_data.h"

namespace supervisorring {
namespace {

constexpr const char* kRestoredEntry = "restored";

}  // namespace

std::vector<std::string> UnservedData::lines() const {
  if (record_.has_unused_files && database_ == nullptr)
    return {"the states in " + record_.directory +
            " are not served, because store is memory. Set it to embedded or, if they are "
            "obsolete, move states.db* out of that directory. Then restart this node"};
  if (record_.has_unused_files)
    return {"the embedded store in " + record_.directory +
            " has data that is not served, because this node now uses PostgreSQL (" + location_ +
            "). Run ringnode restore --overwrite with a backup of it. If it is obsolete, move "
            "states.db* and children.db* out of that directory, and restart this node"};
  const postgres::KnownTables& former = record_.tables;
  if (former.identity.empty() || identity().empty() || former.identity == identity()) return {};
  return {"the data in PostgreSQL at " + former.location +
          " is not served, because this node now uses " + location_ +
          ". Correct store and store_schema, or run ringnode restore --overwrite with a backup of "
          "it. If it is obsolete, delete the file " +
          record_.directory + "/" + postgres::kIdentityFileName + ", and restart this node"};
}

void UnservedData::refresh(ProcessContext& context) {
  const std::string_view present = identity();
  if (!present.empty() && present != record_.tables.identity &&
      (restored_.contains(present) || lines().empty())) {
    record_.tables = {location_, std::string(present)};
    record_.has_unused_files = false;
    context.persist(kStoreFileName, postgres::write_identity_file(record_.tables));
  }
  if (is_logged_) return;
  for (const std::string& line : lines()) {
    context.log(LogLevel::warning, line);
    is_logged_ = true;
  }
}

void UnservedData::restored(ProcessContext& context) {
  if (!identity().empty()) restored_.emplace(identity());
  refresh(context);
}

std::optional<Term::Pair> UnservedData::entry() const {
  if (!restored_.contains(identity())) return std::nullopt;
  return Term::Pair{atom(kRestoredEntry), Term::binary(identity())};
}

Result<bool> UnservedData::on_hello(ProcessContext&, const Term&, const Term& entries) {
  const Term* const tables = entries.find(kRestoredEntry);
  if (tables != nullptr && tables->is_binary()) restored_.emplace(tables->bytes());
  return true;
}

}  // namespace supervisorring
