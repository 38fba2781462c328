#include "cluster/views/disk_marks.h"

#include "supervisorring/external_format.h"

namespace supervisorring {

Term to_term(const DiskMarks& marks) {
  std::vector<Term> terms;
  terms.reserve(marks.size());
  for (const auto& [replica, mark] : marks)
    terms.push_back(tuple(integer(static_cast<std::int64_t>(replica)), to_term(mark.view),
                          integer(mark.checkpoints), integer(mark.specs)));
  return Term::list(std::move(terms));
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
  const Result<Term> term = decode_whole(content);
  if (!term) return Error{term.error()};
  try {
    if (!term->is_tagged("supervisorring_marks", 3) || (*term)[1] != integer(1))
      throw BadTerm("expected {supervisorring_marks, 1, Marks}");
    return read_disk_marks((*term)[2]);
  } catch (const BadTerm& error) {
    return Error{std::string(error.what()) + ", got " + to_text(*term, 200)};
  }
}

}  // namespace supervisorring
