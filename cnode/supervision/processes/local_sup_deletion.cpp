// Deletion of a server on demand from outside.
//
// What a server has told others must still arrive. So its record is read first, and it is not
// activated meanwhile. If the record has messages, the server is asked to delete itself, which
// keeps them. Otherwise it is deleted like any child.
#include <algorithm>

#include "otp/term/answer.h"
#include "supervision/processes/local_sup.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {
namespace {

// Takes the answer of Store::read(). A damaged record has none, so that it can be deleted.
bool has_unsent_messages(const Term& read) {
  return read.is_tagged("ok", 2) && read[1].is_tuple(2) &&
         std::ranges::any_of(read[1][1].elements(), [](const Term& side_row) {
           return kind_of_row(side_row[0].bytes()) == RowKind::message;
         });
}

// remove_child tries again after `restarting`.
Term deletion_answer(const ServerAnswer& answer) {
  if (answer.is("done")) return atom("ok");
  if (answer.kind != ServerAnswer::Kind::failed) return error_answer(atom("restarting"));
  return error_answer(tuple(atom("unsent_messages"), answer.value));
}

}  // namespace

void LocalSup::delete_server(ProcessContext& context, const Term& tag, const Term& id,
                             const Answer& then) {
  const Term request = tuple(atom("delete_child"), id);
  const auto view = sup_->local->find(id);
  const bool runs = view && view->state == Supervisor::ChildState::running;
  if (runs || is_in_minority()) return carry_out(context, tag, request, then);  // It is refused.

  const auto decide = [=, this](ProcessContext& own, const Term& read) {
    deleting_.erase(deleting_.find(id));
    if (read.is_tagged("error", 2) && read[1].is_atom()) return then(own, read);
    if (has_unsent_messages(read))
      return parts_.dispatcher.access().activate_and_ask(
          own, tuple(sup_->name, id), table_change(atom("always"), {}, atom("delete")),
          [then](ProcessContext& in, const auto& answer) { then(in, deletion_answer(answer)); });
    // The owner may have changed during the read.
    const auto here = [=, this](ProcessContext& in, const Term& routed) {
      carry_out(in, tag, routed, then);
    };
    route(own, request, here, then);
  };
  deleting_.insert(id);
  parts_.store.read(context, {sup_->name, id},
                    [decide, self = context.self()](ProcessContext& in, const Term& read) {
                      in.run_in(self, [=](ProcessContext& own) { decide(own, read); });
                    });
}

}  // namespace supervisorring
