// A new child takes two steps: its owner starts it, and its spec is stored. The name of a request
// says which of them the receiver takes:
//   - add_child starts the child and stores the spec. The caller's member usually sends this.
//   - start_new_child only starts it, within `max_children`. The caller's member sends this if the
//     child has a dyn_child_handler or a pin.
//   - start_child starts it whatever `max_children` is. It comes from a member that hands the child
//     off, or from OTP. A legacy owner always gets this request.
//   - add_child_here is as add_child, whoever owns the child. A C node sends it to a BEAM if it
//     cannot decline a single child (delegation.h).
//   - keep_child stores the spec after a mere start. It is a function of the member, which the
//     caller's side calls, and no request to a supervisor.
#include "supervision/supervisor/sup_request.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>

namespace supervisorring {

namespace {

// Describes a request {Tag, Argument}.
struct RequestForm {
  enum class Argument : std::uint8_t { id, spec, id_and_edit };

  std::string_view tag;
  SupRequest::Kind kind;
  Argument argument;
  std::optional<Need> need;
};

const RequestForm* form_of(const Term& request) {
  using Kind = SupRequest::Kind;
  using enum RequestForm::Argument;
  static constexpr auto kForms = std::to_array<RequestForm>({
      {"activate", Kind::activate, id, Need::start},
      {"start_child", Kind::start_child, spec, Need::start_placed},
      {"start_new_child", Kind::start_new_child, spec, Need::start},
      {"add_child", Kind::add_child, spec, Need::start},
      {"add_child_here", Kind::add_child_here, spec, Need::start_here},
      {"terminate_child", Kind::terminate_child, id, Need::end},
      {"restart_child", Kind::restart_child, id, Need::entry},
      {"delete_child", Kind::delete_child, id, Need::entry},
      {"get_childspec", Kind::get_childspec, id, Need::entry},
      {"edit_messages", Kind::edit_messages, id_and_edit, Need::start},
      {"which_child", Kind::which_child, id, std::nullopt},
      {"server_load", Kind::server_load, id, std::nullopt},
  });
  for (const RequestForm& form : kForms)
    if (request.is_tagged(form.tag, 2))
      return form.argument != id_and_edit || request[1].is_tuple(2) ? &form : nullptr;
  return nullptr;
}

}  // namespace

SupRequest SupRequest::parse(const Term& term) {
  SupRequest request;
  request.routed = Router::unwrap(term);
  if (term.is_tagged("activate", 3) && term[2].is_int64()) {
    request.routed.request = tuple(term[0], term[1]);
    request.deadline = WallMs{term[2].to_int64()};
  }
  if (request.term().is_atom("which_children")) request.kind = Kind::which_children;
  if (request.term().is_atom("count_children")) request.kind = Kind::count_children;
  if (request.term().is_tagged("activate_for", 4)) request.kind = Kind::activate_for;
  if (request.term().is_tagged("fall_back", 5)) request.kind = Kind::fall_back;
  const RequestForm* const form = form_of(request.term());
  if (form == nullptr) return request;

  request.kind = form->kind;
  const Term& argument = request.argument();
  if (form->argument != RequestForm::Argument::spec) {
    request.id = form->argument == RequestForm::Argument::id ? argument : argument[0];
    request.need = form->need;
  } else if (const Term* const id = id_in(argument)) {
    // A spec without an id has no holder, so the supervisor here gets to refuse it.
    const bool is_pinned = argument.is_map() && argument.find("node") != nullptr;
    request.id = *id;
    request.need = form->need == Need::start && is_pinned ? Need::start_placed : form->need;
  }
  return request;
}

Term activation(ProcessContext& context, const Term& id, Instant until) {
  if (until == Instant::max()) return tuple(atom("activate"), id);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - context.time().now);
  return tuple(atom("activate"), id, to_term(wall_ms(context) + left));
}

Instant patience_of(const SupRequest& request, ProcessContext& context) {
  if (!request.deadline) return Instant::max();
  const WallMs now = wall_ms(context);
  const WallMs deadline = std::clamp(*request.deadline, now, now + std::chrono::hours(24));
  return context.time().now + (deadline - now);
}

}  // namespace supervisorring
