#include "cluster/views/disk_marks.h"

#include "supervisorring/external_format.h"

namespace supervisorring {

Term to_term(const DiskMarks& marks) {
  return list_term(marks, [](const auto& each) {
    const auto& [view, checkpoints, specs] = each.second;
    return tuple(id_term(each.first), to_term(view), integer(checkpoints), integer(specs));
  });
}

DiskMarks read_disk_marks(const Term& term) {
  DiskMarks marks;
  for (const Term& each : term.elements()) {
    if (!each.is_tuple(4)) throw BadTerm("expected {Replica, View, Checkpoints, Specs}");
    marks[ReplicaId{each[0].to_int64()}] = {read_view_number(each[1]), each[2].to_int64(),
                                            each[3].to_int64()};
  }
  return marks;
}

Bytes write_marks_file(const DiskMarks& marks) {
  return external_form(tuple(atom("supervisorring_marks"), integer(1), to_term(marks)));
}

Result<DiskMarks> read_marks_file(const Bytes& content) {
  return read_term_file<DiskMarks>(content, [](const Term& term) {
    if (!term.is_tagged("supervisorring_marks", 3) || term[1] != integer(1))
      throw BadTerm("expected {supervisorring_marks, 1, Marks}");
    return read_disk_marks(term[2]);
  });
}

}  // namespace supervisorring
