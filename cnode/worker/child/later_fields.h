// The fields of a stored value that its C++ type lacks, since a later release has added them.
// guides/cpp/state.md has the rules by which a save keeps them.
//
// Three terms take part. `known` is the encoding of the loaded value, `full` is that with the later
// fields, and `now` is the encoding of the value as it has become.
#pragma once

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::later_fields {

// A map from another node is in that node's order, in which a lookup takes linear time.
Term sorted_map(const Term& map);
// Tells a field from the keys that only describe its map.
bool is_field(const Term& map, const Term& key);

// Returns `full`. It leaves out the unknown fields of a map that lacks a declared one, since that
// may have been renamed.
Term found_in(const Term& stored, const Term& known);

struct Carried {
  Term value;        // `now`, with the later fields that are certain to belong to its parts
  std::string loss;  // It says why others are missing, and is empty if none is.
};
// `defaults` lists the structs that the writers of the value have recorded.
Carried carry(const Term& full, const Term& known, const Term& now, const Term& defaults);

// Returns the list that is to be recorded when a writer has the structs `own`.
Term merged_defaults(const Term& recorded, const Term& own);

}  // namespace supervisorring::later_fields
