#include "storage/interface/spec_source.h"

#include <algorithm>
#include <map>
#include <unordered_map>
#include <unordered_set>

#include "cluster/member/host.h"
#include "cluster/member/requests.h"
#include "otp/term/answer.h"
#include "storage/interface/spec_store.h"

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

// ---- in C++ ---------------------------------------------------------------------------------

class ObjectList : public SpecSource {
 public:
  explicit ObjectList(std::shared_ptr<ChildHandler> handler) : handler_(std::move(handler)) {}

  void read(ProcessContext& context, Then then) override {
    const auto all = handler_->get_all();
    const auto same = [](const ChildSpec& spec, const SharedSpec& old) { return spec == *old; };
    if (!std::ranges::equal(all, children_, same)) {
      children_ = all;
      changed_ = true;
    }
    then(context);
  }
  SharedSpecs children() const override { return children_; }
  void find_keeper(ProcessContext& context, const Term& id, Found then) override {
    then(context, keeps(id) ? std::optional<Term>(Term()) : std::nullopt);
  }
  void add(ProcessContext& context, const ChildSpec& child, const Term&, Answer then) override {
    if (!keeps(child.id)) return then(context, no_keeper(child.id));
    then(context, StoreResult::from_term(handler_->add(child)));
  }
  void remove(ProcessContext& context, const Term& id, Answer then) override {
    then(context, keeps(id) ? StoreResult::from_term(handler_->del(id)) : no_keeper(id));
  }

 private:
  bool keeps(const Term& id) const override { return handler_->match(id); }

  std::shared_ptr<ChildHandler> handler_;
  SharedSpecs children_;
};

// ---- dyn_child_handler modules on a BEAM ----------------------------------------------------

class ModuleList : public SpecSource {
 public:
  ModuleList(Host& host, Term supervisor, Term node, std::vector<Term> modules)
      : host_(host), supervisor_(std::move(supervisor)), node_(std::move(node)) {
    for (Term& module : modules) modules_.push_back({std::move(module)});
  }

  void started() override {
    changed_ = true;
    asked_ = 0;
    read_again_ = false;
  }
  void read(ProcessContext&, Then then) override;
  bool reading() const override { return asked_ > 0; }
  bool complete() const override {
    return std::ranges::all_of(modules_, [](const Module& each) { return each.fault == ""; });
  }
  SharedSpecs children() const override {
    SharedSpecs all;
    for (const Module& each : modules_)
      all.insert(all.end(), each.children.begin(), each.children.end());
    return all;
  }
  void find_keeper(ProcessContext& context, const Term& id, Found then) override {
    std::vector<Term> names;
    for (const Module& each : modules_) names.push_back(each.name);
    ask(context, node_, std::move(names), id, std::move(then));
  }
  void add(ProcessContext& context, const ChildSpec& child, const Term& spec,
           Answer then) override {
    tell(context, child.id, "add", spec, std::move(then));
  }
  void remove(ProcessContext& context, const Term& id, Answer then) override {
    tell(context, id, "del", id, std::move(then));
  }

 private:
  struct Module {
    Term name;
    SharedSpecs children = {};  // the last list; it counts until a better one comes
    // Why the last answer was no good list; empty: it was one; nullopt: none has come yet.
    std::optional<std::string> fault = {};
  };
  void answered(ProcessContext&, Module&, const CallResult&);
  void tell(ProcessContext&, const Term& id, std::string function, const Term& argument, Answer);
  static void ask(ProcessContext&, Term node, std::vector<Term> modules, Term id, Found then);

  Host& host_;
  const Term supervisor_, node_;
  std::vector<Module> modules_;
  std::size_t asked_ = 0;  // answers still to come
  bool read_again_ = false;
};

void ModuleList::read(ProcessContext& context, Then then) {
  if (modules_.empty()) return then(context);
  if (asked_ > 0) {
    read_again_ = true;
    return;
  }
  asked_ = modules_.size();
  for (Module& module : modules_)
    context.erpc(node_, module.name, atom("get_all"), {}, kHandlerTimeout,
                 [this, &module, then](ProcessContext& later, CallResult answer) {
                   answered(later, module, answer);
                   if (--asked_ > 0) return;
                   then(later);
                   if (std::exchange(read_again_, false)) read(later, then);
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

// Asks one module after the other, until one matches.
void ModuleList::ask(ProcessContext& context, Term node, std::vector<Term> modules, Term id,
                     Found then) {
  if (modules.empty()) return then(context, std::optional<Term>());
  const Term module = modules.front();
  modules.erase(modules.begin());
  context.erpc(node, module, atom("match"), {id}, kHandlerTimeout,
               [=, modules = std::move(modules)](ProcessContext& later, CallResult answer) {
                 if (!answer.ok)
                   return then(later, Error{to_text(module) + ":match/1 on " + to_text(node) +
                                            ": " + to_text(answer.value, 200)});
                 if (answer.value.is_atom("true")) return then(later, std::optional(module));
                 ask(later, node, modules, id, then);
               });
}

void ModuleList::tell(ProcessContext& context, const Term& id, std::string function,
                      const Term& argument, Answer then) {
  find_keeper(
      context, id, [=, node = node_](ProcessContext& later, Result<std::optional<Term>> found) {
        if (!found)
          return then(later,
                      handler_error(tuple(atom("handler_not_reached"), binary(found.error()))));
        if (!*found) return then(later, no_keeper(id));
        later.erpc(node, **found, atom(function), {argument}, kChangeTimeout,
                   [then](ProcessContext& last, CallResult answer) {
                     then(last, answer.ok ? StoreResult::from_term(answer.value)
                                          : handler_error(answer.value));
                   });
      });
}

}  // namespace

StoreResult SpecSource::no_keeper(const Term& id) {
  return handler_error(tuple(atom("cannot_match_handler"), id));
}

std::unique_ptr<SpecSource> make_spec_source(const SupervisorDefinition& definition,
                                             const std::vector<Term>& handlers, Host& host,
                                             SpecStore& lists) {
  if (const auto* local = std::get_if<LocalDefinition>(&definition.source)) {
    if (local->handler) return std::make_unique<ObjectList>(local->handler);
  } else if (!handlers.empty()) {
    const auto& remote = std::get<RemoteDefinition>(definition.source);
    return std::make_unique<ModuleList>(host, definition.name, remote.node, handlers);
  }
  return lists.list_of(definition.name);
}

}  // namespace supervisorring
