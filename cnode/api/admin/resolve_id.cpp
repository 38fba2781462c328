#include "api/admin/resolve_id.h"

#include <algorithm>
#include <memory>

#include "api/admin/encoded_request.h"
#include "api/admin/explain.h"
#include "api/admin/id_readings.h"
#include "api/data/stored_state.h"
#include "api/rpc/answers.h"
#include "otp/term/answer.h"
#include "otp/term/typed_id.h"
#include "worker/server/message_rows.h"

namespace supervisorring {
namespace {

// A reference has lost its creation, and a long id its end.
bool is_printed_as(const Term& id, std::string_view text) {
  const std::string printed = to_text(id, text.size() + 16);
  constexpr std::string_view kCut = "...";
  if (!text.ends_with(kCut)) return printed == text;
  return text != kCut && printed.starts_with(text.substr(0, text.size() - kCut.size()));
}

// Takes a successful Store::read(). The messages of a deleted server may still need an operator.
bool has_data(const StoreResult& read) {
  if (read.value().is_nil()) return false;
  const Term &record = read.value()[0], &side_rows = read.value()[1];
  return !is_record_without_state(record) ||
         std::ranges::any_of(side_rows.elements(), [](const Term& row) {
           return kind_of_row(row[0].bytes()).value_or(RowKind::receipt) != RowKind::receipt;
         });
}

// Takes the answer of ServerStats::load_of().
bool shows_trouble(const Term& load) {
  return load.is_map() && (load.find("failure") != nullptr || !load.at("state").is_atom("ok"));
}

struct IdSources {
  const Supervisors& supervisors;
  const Stores& stores;
  const ChildFaults& faults;
  const UnownedData& unowned;
  OwnerResolver& resolver;
};

// One request of find_id/2. Each step runs only if those before it have found nothing.
class IdSearch final : public RequestProcess {
 public:
  IdSearch(const IdSources& sources, Term supervisor, std::string text, RpcDone done)
      : RequestProcess(std::move(done)),
        sources_(sources),
        supervisor_(std::move(supervisor)),
        text_(std::move(text)),
        readings_(id_readings(text_)) {}

  void started(ProcessContext& context) override {
    const SupervisorState* const sup = sources_.supervisors.find(supervisor_);
    is_unowned_ = sources_.unowned.is_unowned(supervisor_);
    has_servers_ = !is_unowned_ && sup && sup->flags.on_demand;
    if (!sup && !is_unowned_) return guess(context, "unlisted");
    if (has_servers_) add_printed_ids(*sup);
    else find_children();
    if (found_.empty()) find_states(context);
    else conclude(context);
  }

 private:
  // The status prints a long id without its end.
  void add_printed_ids(const SupervisorState& sup) {
    if (read_id(text_)) return;
    const std::size_t most = readings_.size() + 2;  // Two are enough to be ambiguous.
    for (const Term& id : sup.servers->ids())
      if (readings_.size() < most && is_printed_as(id, text_)) readings_.push_back(id);
  }

  void find_children() {
    const SupervisorState* const sup = sources_.supervisors.find(supervisor_);
    ChildManager* const manager = sup && !is_unowned_ ? sup->manager.get() : nullptr;
    for (const Term& id : readings_)
      if (sources_.stores.children.keeps(supervisor_, id) ||
          (manager && (manager->names().spec_of(id) || (sup->local && sup->local->find(id)) ||
                       sources_.faults.quarantine({supervisor_, id}))))
        found_.push_back(id);
    if (!manager || !found_.empty() || read_id(text_)) return;
    for (const Term& id : manager->report().known_ids(kMaxPlanned))
      if (found_.size() < 2 && is_printed_as(id, text_)) found_.push_back(id);
  }

  // A damaged state counts as one.
  void find_states(ProcessContext& context) {
    open_ = readings_.size();
    for (const Term& id : readings_)
      sources_.stores.store.read(
          context, {supervisor_, id},
          [this, id, self = context.self()](ProcessContext& in, const StoreResult& result) {
            in.run_in(self, [this, id, result](ProcessContext& own) {
              if (result.is_temporary()) has_failed_ = true;
              else if (!result || has_data(result)) found_.push_back(id);
              else if (!result.value().is_nil()) deleted_ = id;
              if (--open_ == 0) states_read(own);
            });
          });
  }

  void states_read(ProcessContext& context) {
    if (has_failed_ && !has_servers_)
      return guess(context, is_unowned_ ? "unavailable" : "unlisted");
    if (has_failed_ && !is_explicit_id(text_)) return guess_from_status(context);
    if (has_failed_) return guess(context, "ok");
    if (has_servers_ && found_.empty()) find_children();
    if (has_servers_ && found_.empty()) find_instances(context);
    else conclude(context);
  }

  void find_instances(ProcessContext& context) {
    open_ = readings_.size();
    for (const Term& id : readings_)
      ask_owner(context, id, "get_childspec", [this, id](ProcessContext& own, const Term& answer) {
        if (answer.is_tagged("ok", 2) || answer.is_atom("timeout")) found_.push_back(id);
        if (--open_ > 0) return;
        if (found_.empty()) find_troubled(own);
        else conclude(own);
      });
  }

  // The status also names servers that have neither a state nor an instance.
  void find_troubled(ProcessContext& context) {
    open_ = readings_.size();
    for (const Term& id : readings_)
      ask_owner(context, id, "server_load", [this, id](ProcessContext& own, const Term& load) {
        if (shows_trouble(load) || is_troubled_here(own, id)) found_.push_back(id);
        if (--open_ == 0) conclude(own);
      });
  }

  bool is_troubled_here(ProcessContext& context, const Term& id) const {
    const SupervisorState* const sup = sources_.supervisors.find(supervisor_);
    return sup != nullptr && shows_trouble(sup->servers->load_of(id, context.time().now));
  }

  // Another reading may have a state, so this guess is good only for looking.
  void guess_from_status(ProcessContext& context) {
    std::ranges::stable_partition(readings_,
                                  [&](const Term& id) { return is_troubled_here(context, id); });
    guess(context, "unavailable");
  }

  // A handler's child, or a temporary one, may be known only where it runs.
  void confirm_absence(ProcessContext& context) {
    ask_owner(context, readings_.front(), "get_childspec",
              [this](ProcessContext& own, const Term& answer) {
                guess(own, answer == error_answer(atom("not_found")) ? "absent" : "unlisted");
              });
  }

  // The owner routes the request to the holder, where it waits while the child starts.
  void ask_owner(ProcessContext& context, const Term& id, const char* what,
                 const TermAnswer& then) {
    SupervisorState* const sup = sources_.supervisors.find(supervisor_);
    const auto owner = sup && sup->runs() && (has_servers_ || has_atoms(id))
                           ? sources_.resolver.owner_of(*sup, id).node
                           : std::nullopt;
    ask_about_id(context, {owner.value_or(context.node_name()), supervisor_, what, id},
                 kReadTimeout, then);
  }

  void conclude(ProcessContext& context) {
    if (found_.empty()) {
      const bool is_sure = has_servers_ || sources_.unowned.may_have_states(supervisor_);
      if (!is_sure && !is_unowned_ && has_atoms(readings_.front())) return confirm_absence(context);
      return guess(context, is_sure ? "unknown" : "unlisted");
    }
    if (found_.size() == 1)
      return finish(context, tuple(atom(is_unowned_ ? "unowned" : "ok"), found_[0]));
    std::ranges::sort(found_, precedes);
    finish(context,
           error_text("Id " + text_ + " is ambiguous: write " + distinct_spellings(found_)));
  }

  void guess(ProcessContext& context, const char* tag) {
    finish(context, tuple(atom(tag), deleted_.value_or(readings_.front())));
  }

  const IdSources sources_;
  const Term supervisor_;
  const std::string text_;
  std::vector<Term> readings_;
  std::vector<Term> found_;
  std::optional<Term> deleted_;  // a reading that has only a record without a state
  std::size_t open_ = 0;
  bool is_unowned_ = false, has_servers_ = false, has_failed_ = false;
};

}  // namespace

Term id_or_error(const Term& answer, const std::string& text) {
  if (answer[0].is_atom("error")) return answer;
  if (answer[0].is_atom("unavailable"))
    return error_text("the store does not answer, so it cannot tell which id is meant");
  const Result<Term> literal = read_id(text);
  const bool is_found = answer[0].is_atom("ok") || answer[0].is_atom("unowned");
  return is_found || literal ? ok_answer(answer[1]) : error_text(literal.error());
}

void define_resolve_id(Node& node, const ChildFaults& faults, const UnownedData& unowned,
                       OwnerResolver& resolver, const StoreProxy& proxy) {
  const IdSources sources{proxy.supervisors, proxy.stores, faults, unowned, resolver};
  const auto search = [sources](ProcessContext& context, const std::vector<Term>& arguments,
                                const RpcDone& done) {
    if (!arguments[1].is_binary()) return done(bad_argument());
    const std::string text(arguments[1].bytes());
    if (!context.spawn(std::make_unique<IdSearch>(sources, arguments[0], text, done), {}))
      done(error_text("the node has too many processes"));
  };
  node.define_function("supervisorring", "find_id", 2, proxy.or_else("find_id", search));
}

}  // namespace supervisorring
