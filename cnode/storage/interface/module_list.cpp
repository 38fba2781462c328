#include "storage/interface/module_list.h"

#include <algorithm>
#include <unordered_map>
#include <unordered_set>

#include "cluster/member/host.h"
#include "cluster/member/requests.h"
#include "otp/term/answer.h"

namespace supervisorring {

namespace {

// True: check_child_spec(written) would give `spec`. False: it has to be called to find out.
bool is_written(const ChildSpec& spec, const Term& written) {
  return written.is_tuple(6) && written[0] == spec.id && written[1] == spec.start &&
         written[3] == shutdown_of(spec) && written[5] == spec.modules &&
         written[2] == to_term(spec.restart) && written[4] == to_term(spec.type) &&
         !spec.significant;
}

// Replaces `children` by those that a handler's list names. Unchanged children keep their
// SharedSpec. A malformed entry (`fault`) may be any child, so then the list only adds. False:
// nothing has changed.
bool take_list(SharedSpecs& children, const Term& list, std::string& fault) {
  const auto given = list.elements();
  std::size_t begin = 0, end = children.size(), given_end = given.size();
  while (begin < end && begin < given_end && is_written(*children[begin], given[begin])) ++begin;
  while (end > begin && given_end > begin && is_written(*children[end - 1], given[given_end - 1])) {
    --end;
    --given_end;
  }
  if (begin == end && begin == given_end) return false;
  std::unordered_map<Term, SharedSpec> before;
  for (std::size_t at = begin; at < end; ++at) before.emplace(children[at]->id, children[at]);
  SharedSpecs named;
  named.reserve(given.size());
  named.insert(named.end(), children.begin(),
               children.begin() + static_cast<std::ptrdiff_t>(begin));
  for (std::size_t at = begin; at < given_end; ++at) {
    auto checked = check_child_spec(given[at], std::nullopt);
    if (auto* spec = std::get_if<ChildSpec>(&checked)) {
      const auto known = before.find(spec->id);
      if (known != before.end() && *known->second == *spec) named.push_back(known->second);
      else named.emplace_back(std::move(*spec));
    } else if (fault.empty()) {
      fault =
          to_text(given[at], 200) + " is no child spec: " + to_text(std::get<Term>(checked), 200);
    }
  }
  named.insert(named.end(), children.begin() + static_cast<std::ptrdiff_t>(end), children.end());
  if (!fault.empty()) {
    std::unordered_set<Term> ids;
    for (const SharedSpec& spec : named) ids.insert(spec->id);
    std::ranges::copy_if(children, std::back_inserter(named),
                         [&ids](const SharedSpec& last) { return !ids.contains(last->id); });
  }
  children = std::move(named);
  return true;
}

StoreResult handler_error(const Term& why) { return StoreResult::from_term(error_answer(why)); }

Term erpc_failure(const char* why) { return tuple(atom("erpc"), atom(why)); }

}  // namespace

ModuleList::ModuleList(Host& host, Term supervisor, HandlerNodes nodes,
                       const std::vector<Term>& modules)
    : host_(host), supervisor_(std::move(supervisor)), nodes_(std::move(nodes)) {
  for (const Term& module : modules) modules_.push_back({module});
}

// ---- calling a handler -----------------------------------------------------------------------

std::optional<Term> ModuleList::next_node() const {
  const std::vector<Term> nodes = nodes_();
  if (nodes.empty()) return std::nullopt;

  const auto avoided = std::ranges::find(nodes, avoided_);
  return avoided == nodes.end() || avoided + 1 == nodes.end() ? nodes.front() : *(avoided + 1);
}

// A BEAM that is stopping may have lost its database already, so another one gets a chance.
void ModuleList::call(ProcessContext& context, const Call& what, const CallContinuation& then) {
  const auto node = next_node();
  if (!node) return then(context, {false, erpc_failure("noconnection")});

  const auto returned = [=, this, alive = shared_from_this()](ProcessContext& own,
                                                              const CallResult& result) {
    // What add/1 or del/1 raises is its answer.
    if (result.ok || (what.is_change && result.value != erpc_failure("noconnection")))
      return then(own, result);

    avoided_ = *node;
    if (what.is_repeat || next_node() == node || result.value == erpc_failure("timeout"))
      return then(own, result);

    Call again = what;
    again.is_repeat = true;
    call(own, again, then);
  };
  context.erpc(*node, what.module, what.function, what.arguments, kHandlerTimeout, returned);
}

// ---- reading ---------------------------------------------------------------------------------

void ModuleList::started() {
  changed_ = true;
  open_answers_ = 0;
}

void ModuleList::expire() {
  is_expired_ = true;
  expired_after_read_ = reads_;
}

void ModuleList::amend(const Term& id, const SharedSpec& spec) {
  amendments_.erase(id);
  amendments_.try_emplace(id, Amendment{spec, reads_});
  changed_ = true;
}

void ModuleList::read(ProcessContext& context, Then then) {
  // Reads do not overlap, unless the open one waits for a BEAM that is no longer up.
  reads_again_ = reading() && std::ranges::contains(nodes_(), read_node_.value_or(Term()));
  if (reads_again_) return;

  const std::uint64_t number = ++reads_;
  read_node_ = next_node();
  open_answers_ = modules_.size();
  for (Module& module : modules_)
    call(context, {module.name, atom("get_all"), {}},
         [this, &module, number, then](ProcessContext& own, const CallResult& answer) {
           if (number != reads_) return;
           answered(own, module, answer);
           if (--open_answers_ == 0) finish_read(own, then);
         });
}

void ModuleList::answered(ProcessContext& context, Module& module, const CallResult& answer) {
  const Term key = tuple(atom("handler"), supervisor_, module.name);
  if (!module.fault) {
    // If this first answer is bad, the list that a predecessor of this program read counts. Taken
    // up before the answer, that list could start children that have been deleted since.
    std::string told_then;
    if (const Term* const kept = host_.kept(key)) take_list(module.children, *kept, told_then);
    changed_ = true;
  }

  std::string fault;
  if (!answer.ok) {
    fault = to_text(answer.value, 200);
  } else if (!answer.value.is_proper_list()) {
    fault = "expected a list of child specs, got " + to_text(answer.value, 200);
  } else {
    changed_ = take_list(module.children, answer.value, fault) || changed_;
    if (fault.empty()) host_.keep(key, answer.value);
  }

  const std::string before = std::exchange(module.fault, fault).value_or("");
  if (fault == before) return;
  const std::string what =
      "children of " + to_text(supervisor_) + ": " + to_text(module.name) + ":get_all()";
  if (fault.empty()) context.log(LogLevel::notice, what + " answers again");
  else context.log(LogLevel::warning, what + ": " + fault + "; its last list holds");
}

void ModuleList::finish_read(ProcessContext& context, const Then& then) {
  if (reads_ > expired_after_read_) is_expired_ = false;
  // The oldest amendment comes first.
  while (complete() && !amendments_.empty() && amendments_.begin()->second.after_read < reads_) {
    amendments_.erase(amendments_.begin());
    changed_ = true;
  }

  then(context);
  if (reads_again_) read(context, then);
}

bool ModuleList::complete() const {
  return std::ranges::all_of(modules_, [](const Module& each) { return each.fault == ""; });
}

SharedSpecs ModuleList::children() const {
  SharedSpecs all;
  for (const Module& module : modules_)
    for (const SharedSpec& child : module.children)
      if (amendments_.empty() || !amendments_.contains(child->id)) all.push_back(child);

  for (const auto& [id, amendment] : amendments_)
    if (amendment.spec) all.push_back(amendment.spec);
  return all;
}

// ---- changing --------------------------------------------------------------------------------

void ModuleList::find_keeper(ProcessContext& context, const Term& id, Found then) {
  match_from(context, 0, id, then);
}

void ModuleList::match_from(ProcessContext& context, std::size_t index, const Term& id,
                            const Found& then) {
  if (index == modules_.size()) return then(context, std::optional<Term>());

  const Term module = modules_[index].name;
  call(context, {module, atom("match"), {id}},
       [=, this](ProcessContext& own, const CallResult& answer) {
         if (!answer.ok)
           then(own, Error{to_text(module) + ":match/1: " + to_text(answer.value, 200)});
         else if (answer.value.is_atom("true")) then(own, std::optional(module));
         else match_from(own, index + 1, id, then);
       });
}

void ModuleList::add(ProcessContext& context, const ChildSpec& child, const Term& spec,
                     Answer then) {
  change(context, child.id, "add", spec, then);
}

void ModuleList::remove(ProcessContext& context, const Term& id, Answer then) {
  change(context, id, "del", id, then);
}

void ModuleList::change(ProcessContext& context, const Term& id, const char* function,
                        const Term& argument, const Answer& then) {
  const auto changed = [then](ProcessContext& own, const CallResult& answer) {
    then(own, answer.ok ? StoreResult::from_term(answer.value) : handler_error(answer.value));
  };
  find_keeper(
      context, id, [=, this](ProcessContext& own, const Result<std::optional<Term>>& keeper) {
        if (!keeper)
          then(own, handler_error(tuple(atom("handler_not_reached"), binary(keeper.error()))));
        else if (!*keeper) then(own, no_keeper(id));
        else
          call(own,
               {.module = **keeper,
                .function = atom(function),
                .arguments = {argument},
                .is_change = true},
               changed);
      });
}

}  // namespace supervisorring
