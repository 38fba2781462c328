#include "worker/server/server_ledger.h"

#include <algorithm>
#include <memory>

#include "supervisorring/external_format.h"
#include "worker/server/message_table.h"

namespace supervisorring {
namespace {

constexpr std::size_t kMaxServerRecordBytes = (1U << 20) - 32;
// A call without an id has no known deadline.
constexpr Duration kPlainCallIsOpen = std::chrono::seconds(60);
constexpr Duration kSweepOpenCalls = std::chrono::seconds(1);

std::vector<Term> elements_of(const Term& list) {
  return {list.elements().begin(), list.elements().end()};
}

Term with_row_edits(const Term& edits, const std::map<Bytes, Term>& more) {
  if (more.empty()) return edits;
  std::vector<Term> erased = elements_of(edits[0]), written = elements_of(edits[1]);
  for (const auto& [name, row] : more) {
    if (row.is_nil()) erased.push_back(binary(name));
    else written.push_back(row);
  }
  return tuple(Term::list(std::move(erased)), Term::list(std::move(written)));
}

}  // namespace

void ServerLedger::load(const Term& record) {
  requests_ = RequestTable(record[4], record[5], record.is_tuple(7) ? record[6] : Term());
  has_message_rows_ = record.is_tuple(7) && MessageTable::has_any(record[6]);
}

Term ServerLedger::record(const Term& version, const Term& state, const Term& message_rows) const {
  std::vector<Term> rows = elements_of(requests_.side_rows());
  rows.insert(rows.end(), message_rows.elements().begin(), message_rows.elements().end());
  return server::with_side_rows(
      tuple(atom("$server"), integer(1), version, state, requests_.horizon(), requests_.to_term()),
      Term::list(std::move(rows)));
}

// ---- calls -----------------------------------------------------------------------------------

Admission ServerLedger::admit(const Term& from, const Term& request, WallMs now) {
  if (!server::has_id(request)) return open(from, {std::nullopt, now + kPlainCallIsOpen}, now);
  const Term& key = request[1];
  const WallMs keep{request[3].to_int64()};
  if (const auto first = by_key_.find(key); first != by_key_.end()) {
    Call& call = open_.at(first->second);
    call.retries.push_back(from);
    call.keep = std::max(call.keep, keep);
    call.must_save = true;
    return Admission::retry;
  }
  const auto [admission, result] = requests_.check(key, WallMs{request[2].to_int64()}, now);
  if (admission == Admission::fresh)
    return open(from, {key, keep, request[4].is_atom("true")}, now);
  release({from, key, result});
  return admission;
}

Admission ServerLedger::open(const Term& from, Call call, WallMs now) {
  if (open_.size() >= server::kMaxOpenCalls && std::chrono::abs(now - swept_at_) > kSweepOpenCalls)
    sweep(now);
  if (open_.size() >= server::kMaxOpenCalls) {
    released_.push_back({from, call.key, server::failed(atom("overloaded"))});
    return Admission::refusal;
  }
  const auto [opened, is_new] = open_.emplace(from, std::move(call));
  if (is_new && opened->second.key) by_key_.emplace(*opened->second.key, from);
  return Admission::fresh;
}

void ServerLedger::sweep(WallMs now) {
  swept_at_ = now;
  std::erase_if(open_, [&](const auto& each) {
    const Call& call = each.second;
    const bool is_over = call.since && call.keep <= now;
    if (is_over && call.key) by_key_.erase(*call.key);
    return is_over;
  });
}

// ---- what the callbacks have done ------------------------------------------------------------

// A change by activate() is written with the first step, since a candidate cannot write yet.
void ServerLedger::activated(Activation how, const Term& snapshot) {
  snapshot_ = snapshot;
  if (how == Activation::changed && unsaved_ == Unsaved::nothing) unsaved_ = Unsaved::activation;
  if (how != Activation::deleted) return;
  step(Term(), snapshot, {});
  requests_.set_deleted(true);
}

// Until its call is answered, a successor knows only that it has run.
void ServerLedger::step(const Term& from, const Term& snapshot, WallMs inner_calls_kept_until) {
  if (const auto found = open_.find(from); found != open_.end()) {
    Call& call = found->second;
    call.since = call.since.value_or(changes_);
    call.keep = std::max(call.keep, inner_calls_kept_until);
    if (call.key) requests_.add(*call.key, call.keep, server::failed(atom("reply_lost")));
  }
  if (snapshot.is_nil() && unsaved_ != Unsaved::activation) return;
  unsaved_ = Unsaved::change;
  requests_.set_deleted(false);
  if (snapshot.is_nil()) return;
  snapshot_ = snapshot;
  ++changes_;
}

void ServerLedger::edit(const Term& edits, bool has_rows) {
  for (const Term& name : edits[0].elements()) message_edits_[Bytes(name.bytes())] = Term();
  for (const Term& row : edits[1].elements()) message_edits_[Bytes(row[0].bytes())] = row;
  has_message_rows_ = has_rows;
  unsaved_ = Unsaved::change;
  ++changes_;
}

void ServerLedger::answer(const Term& from, const Term& result) {
  const auto closed = open_.extract(from);
  if (closed.empty()) return release({from, std::nullopt, result});
  const Call& call = closed.mapped();
  if (call.key) by_key_.erase(*call.key);
  conclude(call, result);
  release({from, call.key, result});
  for (const Term& retry : call.retries) release({retry, call.key, result});
}

// A request during which nothing has changed may run again, so it needs no entry.
void ServerLedger::conclude(const Call& call, const Term& result) {
  if (!call.key || !call.since) return;
  if (*call.since == changes_ && !(call.must_save && result.is_tagged("ok", 2)))
    return requests_.forget(*call.key);
  requests_.add(*call.key, call.keep, result);
  unsaved_ = Unsaved::change;
}

void ServerLedger::release(Reply reply) {
  if (unsaved_ == Unsaved::change) waiting_.push_back(std::move(reply));
  else if (writing_) writing_->push_back(std::move(reply));
  else released_.push_back(std::move(reply));
}

Term ServerLedger::served(const Reply& reply, const Term& self, WallMs now) const {
  if (reply.result.is_atom("late"))
    return tuple(atom("$served"), reply.result, server::failed(atom("timeout")));
  // The caller's clock may be wrong, which matters most for an entry that it never acknowledges.
  if (server::is_expired(reply.result) || (reply.key && reply.key->is_tagged("key", 2)))
    return tuple(atom("$served"),
                 tuple(atom("clock"), to_term(now), to_term(requests_.horizon_at(now))),
                 reply.result);
  const bool holds = reply.key && requests_.has(*reply.key);
  return tuple(atom("$served"), holds ? self : atom("none"), reply.result);
}

// ---- writes ----------------------------------------------------------------------------------

// The record is put together from its encoded elements, so the state is not encoded again.
std::optional<ServerLedger::Write> ServerLedger::take_write(WallMs now) {
  if (unsaved_ != Unsaved::change || writing_) return std::nullopt;
  const BytesView state = snapshot_[1].bytes().substr(1);
  const auto [tail, edits] = requests_.take_write(
      now, kMaxServerRecordBytes - std::min(kMaxServerRecordBytes, state.size()));
  const auto record =
      std::make_shared<Bytes>(external_form(tuple(atom("$server"), integer(1), snapshot_[0])));
  record->at(2) = 6;  // the tuple's arity
  record->reserve(record->size() + state.size() + tail.size());
  record->append(state).append(tail);
  unsaved_ = Unsaved::nothing;
  writing_ = std::exchange(waiting_, {});
  return Write{Term::binary_view(*record, record),
               with_row_edits(edits, std::exchange(message_edits_, {}))};
}

// Callers repeat their requests at the successor, unless the store has refused this very record.
// After a failure the write stays open, so no later reply leaves.
std::optional<Term> ServerLedger::written(const StoreResult& result) {
  std::vector<Reply> replies = std::exchange(*writing_, {});
  if (result) {
    for (Reply& reply : replies) released_.push_back(std::move(reply));
  } else {
    const Term reason = tuple(atom("not_saved"), result.reason());
    for (const Reply& reply : replies)
      if (reply.key && result.is(StoreError::permanent))
        released_.push_back({reply.from, reply.key, server::failed(reason)});
    return tuple(atom("shutdown"), reason);
  }
  writing_.reset();
  return std::nullopt;
}

ServerLedger::Deletion ServerLedger::deletion(WallMs now) const {
  if (!is_deleted() || has_message_rows_) return Deletion::none;
  return last_expiry() <= now ? Deletion::due : Deletion::pending;
}

}  // namespace supervisorring
