#include "worker/server/server_ledger.h"

#include <algorithm>
#include <memory>

#include "otp/term/answer.h"
#include "otp/util/overloaded.h"
#include "worker/child/encoded_call.h"
#include "worker/rows/staged_rows.h"
#include "worker/server/message_rows.h"

namespace supervisorring {
namespace {

// The store takes 1 MiB, and the fields before the state take less than 32 bytes.
constexpr std::size_t kMaxServerRecordBytes = (1U << 20) - 32;
// A call without an id has no known deadline.
constexpr Duration kPlainCallIsOpen = std::chrono::seconds(60);
// A sweep goes through all open calls, so an overloaded server must not make one for each refusal.
constexpr Duration kSweepOpenCalls = std::chrono::seconds(1);

// Another attempt of an encoded call need not be encoded itself.
Term result_for_repeats(const Term& result) {
  const Term* const reply = server::reply_in(result);
  if (reply == nullptr) return result;
  if (reply->is_atom() && *reply == encoded_call::refusal()) return atom("late");
  return ok_answer(encoded_call::plain_reply(*reply));
}

// Returns the request's leading atom or the module of its struct, or else [].
Term kind_of(const Term& request) {
  const Term* first = request.is_tuple() && request.size() > 0 ? &request[0] : &request;
  if (first->is_map()) first = first->find("__struct__");
  return first != nullptr && first->is_atom() ? *first : Term();
}

// The kind has an entry of its own, which release 0.9 passes over. Only idempotency keys have one.
std::optional<Term> key_of_kind(const Term& key) {
  const Term* const given = server::idempotency_key(key);
  return given != nullptr ? std::optional(tuple(atom("kind"), *given)) : std::nullopt;
}

}  // namespace

void ServerLedger::load(RequestTable requests, bool has_message_rows) {
  is_stored_ = true;
  requests_ = std::move(requests);
  has_message_rows_ = has_message_rows;
}

Term ServerLedger::record(const Term& version, const Term& state,
                          std::span<const store::SideRow> message_rows) const {
  std::vector<store::SideRow> rows = requests_.side_rows();
  rows.insert(rows.end(), message_rows.begin(), message_rows.end());
  return ServerRecord(version, state, requests_.saved()).term(side_rows_term(rows));
}

// ---- calls -----------------------------------------------------------------------------------

// A record that exists only for such a write or for its entries is marked, and erased after them.
void ServerLedger::confirm() {
  if (unsaved_ != Unsaved::nothing) return;
  unsaved_ = Unsaved::change;
  if (is_stored_) return;
  is_blank_ = true;
  requests_.set_deleted(true);
}

Admission ServerLedger::admit(const Term& from, const ServerCall& request, WallMs now) {
  if (!request.id) return open(from, {std::nullopt, now + kPlainCallIsOpen}, now);
  const auto& [key, expires, keep, must_save, acknowledged] = *request.id;
  if (acknowledged)
    for (const Term& each : acknowledged->elements()) forget(each);

  const Term kind = server::idempotency_key(key) != nullptr ? kind_of(request.request) : Term();
  const auto refuse_reuse = [&](const Term& first_kind) {
    release({from, request.id->key, server::failed(tuple(atom("key_reused"), first_kind))});
    return Admission::refusal;
  };

  if (const auto first = by_key_.find(key); first != by_key_.end()) {
    Call& call = open_.at(first->second);
    if (call.kind != kind) return refuse_reuse(call.kind);
    call.retries.push_back(from);
    call.keep = std::max(call.keep, keep);
    // The first attempt may have run on an instance that has failed since. Only a write shows that
    // this one is still the holder.
    call.must_save = true;
    return Admission::retry;
  }
  const auto [admission, result] = requests_.check(key, expires, now);
  if (admission == Admission::fresh)
    return open(from, {key, keep, must_save, kind, ack_of(request), request.is_from_dispatcher()},
                now);
  if (const auto of_kind = key_of_kind(key); of_kind && admission == Admission::retry)
    if (const Term* const known = requests_.find(*of_kind); known && *known != ok_answer(kind))
      return refuse_reuse((*known)[1]);
  // A remembered result may not be saved yet, so it waits like any other.
  release({from, key, result});
  return admission;
}

// A delivery needs no entry, since its receipt recognizes a repeat.
ServerLedger::Ack ServerLedger::ack_of(const ServerCall& request) {
  if (request.id->acknowledged) return Ack::later;
  return TableChange::is_delivery(request.request) ? Ack::never : Ack::at_once;
}

Admission ServerLedger::open(const Term& from, Call call, WallMs now) {
  if (open_.size() >= server::kMaxOpenCalls && std::chrono::abs(now - swept_at_) > kSweepOpenCalls)
    sweep(now);
  if (open_.size() >= server::kMaxOpenCalls) {
    // A refusal shows nothing of the state, so it need not wait for a write.
    released_.push_back({from, call.key, server::failed(atom("overloaded"))});
    return Admission::refusal;
  }
  const auto [opened, is_new] = open_.emplace(from, std::move(call));
  if (is_new && opened->second.key) by_key_.emplace(*opened->second.key, from);
  return Admission::fresh;
}

bool ServerLedger::keeps_caller_waiting() const {
  return std::ranges::any_of(
      open_, [](const auto& each) { return !each.second.since && !each.second.is_of_dispatcher; });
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

bool ServerLedger::has_failed_before(const ServerCall& request) const {
  const Term& key = request.id->key;
  const Term* const result = server::idempotency_key(key) ? requests_.find(key) : nullptr;
  const Term* const reason = result != nullptr ? server::failure_in(*result) : nullptr;
  return reason != nullptr && !reason->is_atom("reply_lost");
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
    // The caller no longer needs the reply, but a late repeat still must not run.
    const Term& call = key[1];
    if (requests_.has(call))
      requests_.add(call, WallMs{key[2].to_int64()}, server::failed(atom("reply_lost")));
    inner_.release(call, InnerReplies::Release::replies);
  } else {
    requests_.forget(key);
    inner_.release(key, InnerReplies::Release::entries);
  }
}

// ---- what the callbacks have done ------------------------------------------------------------

void ServerLedger::apply(const ServerEvent& event) {
  namespace report = server_report;
  const Overloaded cases{
      [this](const report::Loaded& e) { load(std::move(*e.requests), e.has_message_rows); },
      [this](const report::Activated& e) { activated(e.how, e.snapshot); },
      [this](const report::Step& e) { step(e.from, e.snapshot, e.inner_calls_kept_until); },
      [this](const report::Answered& e) { answer(e.from, e.result); },
      [this](const report::DispatcherAnswered& e) { answer(e.from, e.result); },
      [this](const report::FailIfOpen& e) {
        if (is_open(e.from)) answer(e.from, server::failed(e.reason));
      },
      [this](const report::FailDeferred& e) {
        for (const Term& from : deferred()) answer(from, server::failed(e.reason));
      },
      [this](const report::RowsEdited& e) { edit(e.edits, e.has_rows); },
      [this](const report::RowsErased& e) { erase_later(e.edits, e.has_rows); },
      [this](const report::OwnRowsChanged& e) { change_own_rows(*e.changes, e.total_bytes); },
      [this](const report::DefaultsChanged& e) { requests_.set_defaults(e.structs); },
      [this](const report::InnerCallsMade& e) { note_inner_calls(e.from, e.kept_until); },
      [this](const report::InnerReply& e) { inner_.add(e.receipt); },
      [this](const report::EffectsAdded& e) { add_effects(e.count); },
      [](const auto& /*only_for_the_front*/) {}};
  std::visit(cases, event);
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
void ServerLedger::activated(Activation how, const Snapshot& snapshot) {
  snapshot_ = snapshot;
  if (how == Activation::changed && unsaved_ == Unsaved::nothing) unsaved_ = Unsaved::activation;
  if (how != Activation::deleted) return;
  step(Term(), snapshot, {});
  requests_.set_deleted(true);
  is_blank_ = false;
  if (requests_.own_row_bytes() > 0) unsaved_rows().delete_all();
  requests_.set_own_row_bytes(0);
}

// Until its call is answered, a successor knows only that it has run.
void ServerLedger::step(const Term& from, const std::optional<Snapshot>& snapshot,
                        WallMs inner_calls_kept_until) {
  note_inner_calls(from, inner_calls_kept_until);
  if (const auto found = open_.find(from); found != open_.end()) {
    Call& call = found->second;
    call.since = call.since.value_or(changes_);
    if (call.key) remember(call, server::failed(atom("reply_lost")));
  }
  // A read causes no write, unless its reply may show what activate() has changed.
  if (!snapshot && unsaved_ != Unsaved::activation) return;
  unsaved_ = Unsaved::change;
  requests_.set_deleted(false);
  if (!snapshot) return;
  snapshot_ = *snapshot;
  ++changes_;
}

void ServerLedger::edit(const store::SideRowEdits& edits, bool has_rows) {
  for (const std::string& name : edits.erase) message_edits_[name].reset();
  for (const store::SideRow& row : edits.put) message_edits_[row.name] = row;
  has_message_rows_ = has_rows;
  // The mark only stood for a record without a state, which must stay now that it has rows.
  if (is_blank_) requests_.set_deleted(false);
  unsaved_ = Unsaved::change;
  ++changes_;
}

void ServerLedger::change_own_rows(const RowChanges& changes, std::size_t total_bytes) {
  unsaved_rows().add(changes);
  requests_.set_own_row_bytes(total_bytes);
}

UnsavedRows& ServerLedger::unsaved_rows() {
  if (!unsaved_rows_) unsaved_rows_ = std::make_unique<UnsavedRows>();
  return *unsaved_rows_;
}

void ServerLedger::show_unsaved(RowRead& read) const {
  if (requests_.own_row_bytes() == 0) read.ignore_older();
  else if (unsaved_rows_) unsaved_rows_->show_to(read);
}

server::Fullness ServerLedger::fullness() const {
  return requests_.fullness().or_fuller(
      {"rows", 100 * requests_.own_row_bytes() / kMaxBytesOfRows});
}

void ServerLedger::erase_later(const store::SideRowEdits& edits, bool has_rows) {
  // The reminder for an earlier batch must not cut the wait of this one short.
  if (message_edits_.empty()) ++erasure_batch_;
  for (const std::string& name : edits.erase) message_edits_[name].reset();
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
  for (const Term& retry : call.retries) release({retry, call.key, result_for_repeats(result)});
}

// A request during which nothing has changed may run again, so it needs no entry. But one that has
// failed may have undone its inner calls, whose saved replies would mislead a second attempt.
void ServerLedger::conclude(const Call& call, const Term& result) {
  if (!call.key) return;
  const bool has_failed = result.is_tagged("failed", 2);
  if (!call.has_inner_calls || !has_failed) {
    // The failure is remembered in memory, so that a retry does not crash the handler again.
    if (has_failed && call.key->is_reference() && call.since.value_or(changes_) == changes_) {
      requests_.forget(*call.key);
      return requests_.add_failure(*call.key, result);
    }
    // Its handler has not run.
    if (!call.since) return;
    // A request that no handler takes has not run either, and another release may have one.
    const Term* const reply = server::reply_in(result);
    const bool has_run = reply != nullptr && !server::is_bad_request(*reply);
    if ((*call.since == changes_ || call.ack == Ack::never) && !(call.must_save && has_run)) {
      if (const auto of_kind = key_of_kind(*call.key)) requests_.forget(*of_kind);
      return requests_.forget(*call.key);
    }
  }
  confirm();
  remember(call, result_for_repeats(result));
  unsaved_ = Unsaved::change;
}

void ServerLedger::remember(const Call& call, const Term& result) {
  requests_.add(*call.key, call.keep, result);
  if (const auto key = key_of_kind(*call.key)) requests_.add(*key, call.keep, ok_answer(call.kind));
}

void ServerLedger::release(Reply reply) {
  // Even the reply of a read may show an earlier change, so it waits for that change's write.
  if (unsaved_ == Unsaved::change) waiting_.push_back(std::move(reply));
  else if (writing_) writing_->push_back(std::move(reply));
  else released_.push_back(std::move(reply));
}

Term ServerLedger::served(const Reply& reply, const Term& self, WallMs now) const {
  if (reply.result.is_atom("late"))
    return tuple(atom("$served"), reply.result, server::failed(atom("timeout")));
  // The caller's clock may be wrong, which matters most for an entry that it never acknowledges.
  if (server::is_expired(reply.result) || (reply.key && server::idempotency_key(*reply.key)))
    return tuple(atom("$served"),
                 tuple(atom("clock"), to_term(now), to_term(requests_.horizon_at(now))),
                 reply.result);
  const bool holds = reply.key && (requests_.has(*reply.key) || inner_.has(*reply.key));
  if (holds && reply.acks_later)
    return tuple(atom("$served"), tuple(atom("later"), self, atom("none")), reply.result);
  return tuple(atom("$served"), holds ? self : atom("none"), reply.result);
}

// ---- writes ----------------------------------------------------------------------------------

const ServerLedger::Write* ServerLedger::take_write(WallMs now) {
  // One write is open at a time, which is what batches the steps.
  if (writing_) return std::exchange(sends_again_, false) ? sent_.get() : nullptr;
  if (unsaved_ != Unsaved::change) return nullptr;

  const std::size_t taken = std::min(kMaxServerRecordBytes, snapshot_.bytes.bytes().size());
  auto [requests, edits] = requests_.take_write(now, kMaxServerRecordBytes - taken);
  const auto format = ServerRecord::format_for(requests_.own_row_bytes());
  const auto [record, shared_snapshot] = ServerRecord::encode(format, snapshot_, requests);
  const std::size_t size = record.bytes().size();
  // The splicer keeps a large record, so the snapshot need not be a second copy.
  if (size >= Splicer::kLeastBytes) snapshot_ = shared_snapshot;

  unsaved_ = Unsaved::nothing;
  is_stored_ = true;
  effects_.writing = std::exchange(effects_.waiting, 0);
  writing_ = std::exchange(waiting_, {});
  move_edits_to(edits);
  // A listing of ids does not look for the mark in splices.
  if (requests_.is_deleted()) splicer_ = {};
  sent_ = std::make_unique<Write>(Write{{splicer_.save(record), std::move(edits)}, size});
  return sent_.get();
}

void ServerLedger::move_edits_to(store::SideRowEdits& edits) {
  for (auto& [name, row] : std::exchange(message_edits_, {})) {
    if (row) edits.put.push_back(*std::move(row));
    else edits.erase.push_back(name);
  }
  if (unsaved_rows_) unsaved_rows_->begin_write(edits);
}

// Returns true if the store may take the open write in its new form.
bool ServerLedger::amend_write(const StoreResult& result) {
  // Only the store knows what fits, and a reply that does not must not fail its call.
  if (result.is(StoreError::permanent) && requests_.drop_largest(sent_->edits)) return true;

  const auto whole = splicer_.written(result);
  if (whole) sent_->record = *whole;
  return whole.has_value();
}

// Callers repeat their requests at the successor, unless the store has refused this very record.
// After a failure the write stays open, so no later reply leaves.
std::optional<Term> ServerLedger::written(const StoreResult& result, UnsavedRows::Made made) {
  sends_again_ = amend_write(result);
  if (sends_again_) return std::nullopt;

  sent_.reset();
  std::vector<Reply> replies = std::exchange(*writing_, {});
  if (result) {
    effects_.due += std::exchange(effects_.writing, 0);
    for (Reply& reply : replies) {
      // Nobody acknowledges a keyed request. Once it is saved, its handler cannot run again and ask
      // for those replies.
      if (reply.key && server::idempotency_key(*reply.key))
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
  if (unsaved_rows_) unsaved_rows_->written(made);
  if (unsaved_rows_ && unsaved_rows_->empty()) unsaved_rows_.reset();
  return std::nullopt;
}

ServerLedger::Deletion ServerLedger::deletion(WallMs now) const {
  if (!is_deleted() || has_message_rows_) return Deletion::none;
  return last_expiry() <= now ? Deletion::due : Deletion::pending;
}

BrokenInvariant ServerLedger::check_invariants() const {
  if (!waiting_.empty() && unsaved_ != Unsaved::change) return "a reply waits for no write";
  if (effects_.waiting > 0 && unsaved_ == Unsaved::nothing) return "an effect waits for no write";
  if (!writing_ && (sent_ || effects_.writing > 0)) return "an open write holds no reply back";
  if (sends_again_ && !sent_) return "a write that is over is to be sent again";

  const auto is_put = [](const auto& edit) { return edit.second.has_value(); };
  if (unsaved_ != Unsaved::change && std::ranges::any_of(message_edits_, is_put))
    return "a new message or timer waits for no write";

  std::size_t keys = 0;
  for (const auto& [from, call] : open_) {
    if (!call.key) continue;
    ++keys;
    const auto first = by_key_.find(*call.key);
    if (first == by_key_.end() || first->second != from) return "a retry would miss its open call";
  }
  if (keys != by_key_.size()) return "a retry would wait for a call that is closed";
  return std::nullopt;
}

}  // namespace supervisorring
