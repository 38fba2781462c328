// How children and the parts of their states become keys of the store. This is part of its format.
//
// A name is the supervisor followed by the id, each in the external format without the version
// byte. Atoms are in UTF-8 and maps are sorted, so every OTP release gives the same bytes.
#pragma once

#include "storage/interface/types.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct ChildKey {
  Term supervisor, id;
};

std::string stored_name(const ChildKey&);
// All names of the supervisor's children begin with this.
std::string stored_prefix(const Term& supervisor);
// `part` is [] for the whole state.
std::string stored_part(const Term& part);
std::optional<ChildKey> child_named(std::string_view name);

// The part 0 has no state, and counts the epochs that instances ask for.
inline const std::string kEpochPart{'a', '\0'};

// In backups, lineages and old files, a key is {Supervisor, Id} or {Supervisor, Id, Part}.
std::optional<store::Key> stored_key(const Term&);
Term key_term(const ChildKey&, const Term& part);
Term key_term(const store::Key&);  // [] if it is none of ours
// For the log: "the saved state of child 7 of Pool".
std::string describe_key(const store::Key&);

}  // namespace supervisorring
