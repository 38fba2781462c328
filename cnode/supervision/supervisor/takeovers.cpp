#include "supervision/supervisor/takeovers.h"

#include <utility>

#include "storage/interface/store.h"
#include "worker/server/server_record.h"
#include "worker/server/takeover.h"

namespace supervisorring {
namespace {

// While no state is stored, at most one read in this time delays the new servers.
constexpr Duration kReadAgain = std::chrono::seconds(1);

// `states` is a page of StateScan::read().
Term first_example(const Term& states) {
  for (const Term& entry : states.elements()) {
    const Term& content = entry[1];
    if (!content.is_binary()) continue;

    const Result<Term> saved = decode_state(content.bytes());
    const auto record = saved ? ServerRecord::from(*saved) : std::nullopt;
    if (record && !record->is_deleted() && !takeover::is_empty_state(record->state()))
      return *saved;
  }
  return {};
}

}  // namespace

// A takeover refuses more, so it is also assumed if a BEAM does not answer.
void Takeovers::mark(ProcessContext& context, const Term& record, const Record& then) {
  const auto parsed = ServerRecord::from(record);
  if (!parsed) return then(context, record);
  modules_.find_server_module(context, [=](ProcessContext& own, bool is_takeover) {
    then(own, is_takeover ? parsed->as_takeover() : record);
  });
}

void Takeovers::find_example(ProcessContext& context, const Record& then) {
  if (!wants_example()) return then(context, Term());
  modules_.find_server_module(context, [=, this](ProcessContext& own, bool is_takeover) {
    if (!is_takeover) note_fitting_example();
    if (!is_takeover || example_ == Example::found || example_ == Example::needless ||
        own.time().now < next_read_)
      return then(own, Term(record_));

    waiting_.push_back(then);
    if (std::exchange(example_, Example::reading) == Example::reading) return;
    own.erpc(own.node_name(), atom("supervisorring"), atom("states_page"),
             {sup_.name, atom("start")}, kReadTimeout,
             [this](ProcessContext& in, const CallResult& page) { take_page(in, page); });
  });
}

void Takeovers::take_page(ProcessContext& context, const CallResult& page) {
  const bool is_read = page.ok && page.value.is_tagged("ok", 3);
  const Term found = is_read ? first_example(page.value[1]) : Term();

  // A refusal is quick, but a store that is too slow would delay every new server.
  example_ = !page.ok ? Example::needless : found.is_nil() ? Example::unread : Example::found;
  if (is_read && found.is_nil()) next_read_ = context.time().now + kReadAgain;
  record_ = found;
  for (const Record& then : std::exchange(waiting_, {})) then(context, found);
}

void Takeovers::note_fitting_example() {
  if (example_ == Example::reading) return;
  example_ = Example::needless;
  record_ = Term();
}

void Takeovers::members_changed() {
  if (example_ == Example::needless) example_ = Example::unread;
  next_read_ = {};
}

// Such a class would also give a new server a state that the module cannot use.
void Takeovers::note_failure(const Term& id, const StartFailure& failure, Instant now) {
  if (!sup_.flags.on_demand || failure.kind != StartFailure::Kind::unfit_state) return;
  const Term& module = sup_.flags.on_demand->module;
  if (modules_.beams(module, BeamModules::HasModule::no).size() == modules_.beams().size()) return;
  unfit_ = failure.reason;
  if (!creators().empty()) note_served_by_beam(id, unfit_, now);
}

std::vector<Term> Takeovers::creators() const {
  if (unfit_.is_nil() || !sup_.flags.on_demand) return {};
  return modules_.beams(sup_.flags.on_demand->module, BeamModules::HasModule::yes);
}

void Takeovers::note_served_by_beam(const Term& id, const Term& reason, Instant now) {
  sent_back_ = {id, reason.is_nil() ? unfit_ : reason, now};
}

std::optional<Takeovers::SentBack> Takeovers::sent_back(Instant now) const {
  const bool is_recent = sent_back_ && now - sent_back_->at < ServerFailures::kRemembered;
  return is_recent ? sent_back_ : std::nullopt;
}

}  // namespace supervisorring
