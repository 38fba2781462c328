#include "storage/checkpoints/embedded_scan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/member/deletion_mark.h"
#include "otp/term/answer.h"
#include "storage/checkpoints/versions.h"
#include "storage/checkpoints/whole_version.h"
#include "storage/interface/keys.h"

namespace supervisorring {

namespace {

bool is_surely_unmarked(const store::Version& version) {
  const auto& value = version.value;
  if (!value || !value->bytes) return version.is_unmarked;
  return spliced::is_head(*value) ? spliced::is_unmarked_head(*value)
                                  : !may_have_deleted_mark(*value->bytes);
}

// A cursor is `start`, or the next key. Any member can go on from it.
Term cursor_at(const store::Key& key) { return tuple(binary(key.name), binary(key.part)); }

std::optional<store::Key> key_at(const Term& cursor) {
  if (cursor.is_atom("start")) return store::Key{};
  if (!cursor.is_tuple(2) || !cursor[0].is_binary() || !cursor[1].is_binary()) return std::nullopt;
  return store::Key{std::string(cursor[0].bytes()), std::string(cursor[1].bytes())};
}

}  // namespace

void EmbeddedScan::read(ProcessContext& context, const Term& supervisor, const Term& cursor,
                        Contents contents, StoreAnswer then) {
  const auto first = key_at(cursor);
  if (!first) return then(context, StoreResult::permanent("no cursor: " + to_text(cursor, 100)));
  const auto go_on = [this, first, contents, prefix = stored_prefix(supervisor),
                      then = std::move(then)](ProcessContext& in, const StoreResult& barrier) {
    if (!barrier) return then(in, barrier);
    read_now(in, prefix, std::max(*first, store::Key{prefix, {}}), contents, Repairs::yes, then);
  };
  if (!views_.has_older_members()) return records_.after_barrier(context, go_on);
  go_on(context, records_.has_all_of_group() ? StoreResult::ok() : StoreError::no_quorum);
}

// A damaged record begins a page of its own, which waits for the repair.
void EmbeddedScan::read_now(ProcessContext& context, const std::string& prefix,
                            const store::Key& first, Contents contents, Repairs repairs,
                            const StoreAnswer& then) {
  if (records_.replica().header().copy_state == store::CopyState::partial)
    return then(context, StoreError::no_quorum);
  const auto records = records_.replica().scan(first, kPageStates + 1);
  if (!records) return then(context, StoreResult::permanent(records.error()));
  std::vector<Term> page;
  std::size_t seen = 0, bytes = 0;
  const auto answer = [&](const Term& next) {
    then(context, StoreResult::ok(Term::list(std::move(page)), next));
  };
  for (const store::RecordPtr& record : *records) {
    const store::Key& key = record->key;
    if (!key.name.starts_with(prefix)) break;
    if (seen++ == kPageStates || bytes >= kPageBytes) return answer(cursor_at(key));
    const Term content = key.part.empty() ? content_of(*record, contents) : Term();
    if (content.is_nil()) continue;
    if (content.is_tuple() && seen > 1) return answer(cursor_at(key));
    if (content.is_tuple() && repairs == Repairs::yes)
      return records_.repair(context, key, [=, this](ProcessContext& in, const StoreResult&) {
        read_now(in, prefix, key, contents, Repairs::no, then);
      });
    const auto child = child_named(key.name);
    if (!child) return then(context, StoreResult::permanent("a stored key cannot be read"));
    bytes += key.name.size() + (content.is_binary() ? content.bytes().size() : 0);
    page.push_back(tuple(child->id, content));
  }
  answer(atom("done"));
}

Term EmbeddedScan::content_of(const store::Record& record, Contents contents) const {
  if (!has_state(record)) return {};
  const auto* const head = to_restore(record.versions, {}, consistency_in(views_.view()));
  if (contents == Contents::if_marked && head && is_surely_unmarked(*head)) return binary("");

  const store::Record loaded = records_.replica().load(record, store::Loads::eager_rows);
  const auto* const version = to_restore(loaded.versions, {}, consistency_in(views_.view()));
  const store::Version whole = version ? whole_version(*version) : store::Version{};
  if (loaded.lost || whole.damaged)
    return error_answer(binary(describe_key(record.key) + " is damaged"));
  if (!whole.value) return {};
  return Term::binary_view(*whole.value->bytes, whole.value->bytes);
}

// It reads only one record of a supervisor that is not wanted, since no id begins with byte 255.
void EmbeddedScan::list_owners(ProcessContext& context, const Wanted& is_wanted, const Term& cursor,
                               StoreAnswer then) {
  store::Key first = key_at(cursor).value_or(store::Key{});
  for (std::size_t skipped = 0; skipped < store::kScannedRecords; ++skipped) {
    const auto one = records_.replica().scan(first, 1);
    const auto child = one && !one->empty() ? child_named(one->front()->key.name) : std::nullopt;
    if (!child || is_wanted(child->supervisor)) break;
    first = std::max(first, store::Key{stored_prefix(child->supervisor) + '\xff', {}});
  }
  auto records = records_.replica().scan(first, store::kScannedRecords + 1);
  if (!records) return then(context, StoreResult::permanent(records.error()));
  Term next = atom("done");
  if (records->size() > store::kScannedRecords) {
    next = cursor_at(records->back()->key);
    records->pop_back();
  }
  std::vector<Term> owners;
  for (const store::RecordPtr& record : *records) {
    const auto child = child_named(record->key.name);
    if (child && record->key.part.empty() && has_state(*record) && is_wanted(child->supervisor))
      owners.push_back(child->supervisor);
  }
  then(context, StoreResult::ok(Term::list(std::move(owners)), next));
}

}  // namespace supervisorring
