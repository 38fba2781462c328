#include "worker/server/server_ledger.h"

#include <algorithm>
#include <memory>

#include "supervisorring/external_format.h"
#include "worker/server/message_table.h"
#include "worker/server/request_digests.h"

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
  is_stored_ = true;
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
  if (request[4].is_proper_list())
    for (const Term& acknowledged : request[4].elements()) forget(acknowledged);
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
    return open(
        from, {key, keep, request[4].is_atom("true"), server::digest_of(request), ack_of(request)},
        now);
  release({from, key, result});
  return admission;
}

// A delivery needs no entry, since its receipt recognizes a repeat.
ServerLedger::Ack ServerLedger::ack_of(const Term& request) {
  if (request[4].is_proper_list()) return Ack::later;
  const bool is_delivery =
      request[5].is_tagged("$messages", 4) && request[5][1].is_tagged("next", 5);
  return is_delivery ? Ack::never : Ack::at_once;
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

bool ServerLedger::reuses_key(const Term& request) const {
  const Bytes digest = server::digest_of(request);
  if (digest.empty()) return false;
  const auto first = by_key_.find(request[1]);
  return first != by_key_.end() ? open_.at(first->second).digest != digest
                                : server::has_other_digest(digest, requests_);
}

bool ServerLedger::has_failed_before(const Term& request) const {
  const Term* const result = request[1].is_tagged("key", 2) ? requests_.find(request[1]) : nullptr;
  return result != nullptr && result->is_tagged("failed", 2) && !(*result)[1].is_atom("reply_lost");
}

std::vector<Term> ServerLedger::deferred() const {
  std::vector<Term> callers;
  for (const auto& [from, call] : open_)
    if (call.since) callers.push_back(from);
  return callers;
}

bool ServerLedger::has_deferred() const {
  return std::ranges::any_of(open_, [](const auto& each) { return each.second.since.has_value(); });
}

void ServerLedger::forget(const Term& key) {
  if (key.is_tagged("$reply", 3) && key[2].is_int64()) {
    if (requests_.has(key[1]))
      requests_.add(key[1], WallMs{key[2].to_int64()}, server::failed(atom("reply_lost")));
    inner_.release(key[1], InnerReplies::Release::replies);
  } else {
    requests_.forget(key);
    inner_.release(key, InnerReplies::Release::entries);
  }
}

// ---- what the callbacks have done ------------------------------------------------------------

void ServerLedger::apply(const Term& event) {
  const Term& what = event[0];
  if (what.is_atom("step")) {
    step(event[1], event[2], WallMs{event[3].to_int64()});
  } else if (what.is_atom("answer") || what.is_atom("tended")) {
    answer(event[1], event[2]);
  } else if (what.is_atom("edit")) {
    edit(event[1], event[2].is_atom("true"));
  } else if (what.is_atom("erased")) {
    erase_later(event[1], event[2].is_atom("true"));
  } else if (what.is_atom("receipt")) {
    inner_.add(event[1]);
  } else if (what.is_atom("effects")) {
    add_effects(static_cast<std::uint64_t>(event[1].to_int64()));
  } else if (what.is_atom("inner_calls")) {
    note_inner_calls(event[1], WallMs{event[2].to_int64()});
  } else if (what.is_atom("fail")) {
    if (is_open(event[1])) answer(event[1], server::failed(event[2]));
  } else if (what.is_atom("fail_deferred")) {
    for (const Term& from : deferred()) answer(from, server::failed(event[1]));
  } else if (what.is_atom("activated")) {
    activated(static_cast<Activation>(event[1].to_int64()), event[2]);
  }
}

void ServerLedger::note_inner_calls(const Term& from, WallMs kept_until) {
  if (kept_until == WallMs{}) return;
  if (const auto found = open_.find(from); found != open_.end()) {
    found->second.keep = std::max(found->second.keep, kept_until);
    found->second.has_inner_calls = true;
  }
}

void ServerLedger::add_effects(std::uint64_t count) {
  if (unsaved_ != Unsaved::nothing) effects_.waiting += count;
  else if (writing_) effects_.writing += count;
  else effects_.due += count;
}

// A change by activate() is written with the first step, since a candidate cannot write yet.
void ServerLedger::activated(Activation how, const Term& snapshot) {
  snapshot_ = snapshot;
  if (how == Activation::changed && unsaved_ == Unsaved::nothing) unsaved_ = Unsaved::activation;
  if (how != Activation::deleted) return;
  step(Term(), snapshot, {});
  requests_.set_deleted(true);
  is_blank_ = false;
}

// Until its call is answered, a successor knows only that it has run.
void ServerLedger::step(const Term& from, const Term& snapshot, WallMs inner_calls_kept_until) {
  note_inner_calls(from, inner_calls_kept_until);
  if (const auto found = open_.find(from); found != open_.end()) {
    Call& call = found->second;
    call.since = call.since.value_or(changes_);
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
  if (is_blank_) requests_.set_deleted(false);
  unsaved_ = Unsaved::change;
  ++changes_;
}

void ServerLedger::erase_later(const Term& edits, bool has_rows) {
  if (message_edits_.empty()) ++erasure_batch_;
  for (const Term& name : edits[0].elements()) message_edits_[Bytes(name.bytes())] = Term();
  has_message_rows_ = has_rows;
}

void ServerLedger::save_erasures(std::int64_t batch) {
  if (batch == erasure_batch_ && !message_edits_.empty()) unsaved_ = Unsaved::change;
}

void ServerLedger::answer(const Term& from, const Term& result) {
  const auto closed = open_.extract(from);
  if (closed.empty()) return release({from, std::nullopt, result});
  const Call& call = closed.mapped();
  if (call.key) by_key_.erase(*call.key);
  conclude(call, result);
  release({from, call.key, result, call.ack == Ack::later});
  for (const Term& retry : call.retries) release({retry, call.key, result});
}

// A request during which nothing has changed may run again, so it needs no entry. But one that has
// failed may have undone its inner calls, whose saved replies would mislead a second attempt.
void ServerLedger::conclude(const Call& call, const Term& result) {
  if (!call.key) return;
  const bool has_failed = result.is_tagged("failed", 2);
  if (!call.has_inner_calls || !has_failed) {
    if (has_failed && call.key->is_reference() && call.since.value_or(changes_) == changes_) {
      requests_.forget(*call.key);
      return requests_.add_failure(*call.key, result);
    }
    if (!call.since) return;
    if ((*call.since == changes_ || call.ack == Ack::never) &&
        !(call.must_save && result.is_tagged("ok", 2)))
      return requests_.forget(*call.key);
  }
  // A record that exists only for its entries is marked, so that it is erased after them.
  if (!is_stored_ && unsaved_ == Unsaved::nothing) {
    is_blank_ = true;
    requests_.set_deleted(true);
  }
  server::add_digest(call.digest, call.keep, requests_);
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
  const bool holds = reply.key && (requests_.has(*reply.key) || inner_.has(*reply.key));
  if (holds && reply.acks_later)
    return tuple(atom("$served"), tuple(atom("later"), self, atom("none")), reply.result);
  return tuple(atom("$served"), holds ? self : atom("none"), reply.result);
}

// ---- writes ----------------------------------------------------------------------------------

// The record is put together from its encoded elements, so the state is not encoded again.
std::optional<ServerLedger::Write> ServerLedger::take_write(WallMs now) {
  if (writing_) return splicer_.take_repeat();
  if (unsaved_ != Unsaved::change) return std::nullopt;
  const BytesView state = snapshot_[1].bytes().substr(1);
  const auto [tail, edits] = requests_.take_write(
      now, kMaxServerRecordBytes - std::min(kMaxServerRecordBytes, state.size()));
  const auto record =
      std::make_shared<Bytes>(external_form(tuple(atom("$server"), integer(1), snapshot_[0])));
  record->at(2) = 6;  // the tuple's arity
  record->reserve(record->size() + state.size() + tail.size());
  const std::size_t state_at = record->size();
  record->append(state).append(tail);
  // The splicer keeps a large record, so the snapshot need not be a second copy.
  if (record->size() >= Splicer::kLeastBytes)
    snapshot_ =
        tuple(snapshot_[0],
              Term::binary_view(BytesView(*record).substr(state_at - 1, state.size() + 1), record));
  unsaved_ = Unsaved::nothing;
  is_stored_ = true;
  effects_.writing = std::exchange(effects_.waiting, 0);
  writing_ = std::exchange(waiting_, {});
  return splicer_.save(Term::binary_view(*record, record),
                       with_row_edits(edits, std::exchange(message_edits_, {})));
}

// Callers repeat their requests at the successor, unless the store has refused this very record.
// After a failure the write stays open, so no later reply leaves.
std::optional<Term> ServerLedger::written(const StoreResult& result) {
  if (!splicer_.written(result)) return std::nullopt;
  std::vector<Reply> replies = std::exchange(*writing_, {});
  if (result) {
    effects_.due += std::exchange(effects_.writing, 0);
    for (Reply& reply : replies) {
      if (reply.key && reply.key->is_tagged("key", 2))
        inner_.release(*reply.key, InnerReplies::Release::replies);
      released_.push_back(std::move(reply));
    }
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
