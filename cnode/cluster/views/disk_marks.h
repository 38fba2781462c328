// DiskMarks: how far the disk of each voter is known to have come, as the file `marks` has it.
//
// No part of a disk's mark ever falls, unless an older copy has replaced one of its files. To
// detect such a copy, another member or a `marks` file must have seen the disk a second or more
// after the copy was made.
// docs/internals/formats.md has the format.
#pragma once

#include <map>

#include "cluster/views/view.h"

namespace supervisorring {

struct DiskMark {
  ViewNumber view = ViewNumber::none;  // The file `views` has this one.
  std::int64_t checkpoints = 0;        // The clock of states.db covers so many changes.
  std::int64_t specs = 0;              // children.db has had so many transactions.

  bool covers(const DiskMark& other) const {
    return view >= other.view && checkpoints >= other.checkpoints && specs >= other.specs;
  }
  bool operator==(const DiskMark&) const = default;
};
using DiskMarks = std::map<ReplicaId, DiskMark>;

Term to_term(const DiskMarks&);
DiskMarks read_disk_marks(const Term&);  // throws BadTerm

inline constexpr const char* kMarksFileName = "marks";
Bytes write_marks_file(const DiskMarks&);
Result<DiskMarks> read_marks_file(const Bytes& content);

// This empty file exists while the disk lacks writes that were acknowledged from memory.
inline constexpr const char* kBehindFileName = "behind";

}  // namespace supervisorring
