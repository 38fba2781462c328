#include "supervision/supervisor/example_state.h"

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

void ExampleState::find(ProcessContext& context, const Term& supervisor, Found then) {
  if (phase_ == Phase::found || phase_ == Phase::closed || context.time().now < next_read_)
    return then(context, Term(record_));

  waiting_.push_back(std::move(then));
  if (std::exchange(phase_, Phase::reading) == Phase::reading) return;
  context.erpc(context.node_name(), atom("supervisorring"), atom("states_page"),
               {supervisor, atom("start")}, kReadTimeout,
               [this](ProcessContext& own, const CallResult& page) { take_page(own, page); });
}

void ExampleState::take_page(ProcessContext& context, const CallResult& page) {
  const bool is_read = page.ok && page.value.is_tagged("ok", 3);
  const Term example = is_read ? first_example(page.value[1]) : Term();

  // A refusal is quick, but a store that is too slow would delay every new server.
  phase_ = !page.ok ? Phase::closed : example.is_nil() ? Phase::unread : Phase::found;
  if (is_read && example.is_nil()) next_read_ = context.time().now + kReadAgain;
  record_ = example;
  for (const Found& then : std::exchange(waiting_, {})) then(context, example);
}

void ExampleState::close() {
  if (phase_ == Phase::reading) return;
  phase_ = Phase::closed;
  record_ = Term();
}

void ExampleState::reopen() {
  if (phase_ == Phase::closed) phase_ = Phase::unread;
  next_read_ = {};
}

}  // namespace supervisorring
