#include "storage/interface/spec_source.h"

#include <algorithm>

#include "otp/term/answer.h"
#include "storage/interface/module_list.h"
#include "storage/interface/spec_store.h"

namespace supervisorring {

namespace {

class ObjectList : public SpecSource {
 public:
  explicit ObjectList(std::shared_ptr<ChildHandler> handler) : handler_(std::move(handler)) {}

  void expire() override { is_expired_ = true; }
  void read(ProcessContext& context, Then then) override {
    is_expired_ = false;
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

}  // namespace

StoreResult SpecSource::no_keeper(const Term& id) {
  return StoreResult::from_term(error_answer(tuple(atom("cannot_match_handler"), id)));
}

std::shared_ptr<SpecSource> make_spec_source(const SupervisorDefinition& definition,
                                             const std::vector<Term>& handlers, HandlerNodes nodes,
                                             Host& host, SpecStore& lists) {
  if (const auto* local = std::get_if<LocalDefinition>(&definition.source)) {
    if (local->handler) return std::make_shared<ObjectList>(local->handler);
  } else if (!handlers.empty()) {
    return std::make_shared<ModuleList>(host, definition.name, std::move(nodes), handlers);
  }
  return lists.list_of(definition.name);
}

}  // namespace supervisorring
