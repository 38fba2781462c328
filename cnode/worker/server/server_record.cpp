#include "worker/server/server_record.h"

#include <algorithm>
#include <memory>

#include "cluster/member/deletion_mark.h"
#include "otp/term/answer.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// A stored record ends before its side rows.
struct RecordField {
  static constexpr std::size_t kFormat = 1, kVersion = 2, kState = 3, kHorizon = 4, kEntries = 5,
                               kSideRows = 6;
};
constexpr const char *kRecordTag = "$server", *kRowsMark = "$rows", *kTakeoverMark = "$takeover",
                     *kDefaultsMark = "$defaults";

Term format_term(ServerRecord::Format format) { return integer(static_cast<int>(format)); }

Term entries_term(const SavedRequests& requests) {
  const auto mark = [](Term value) { return RequestEntry{{}, ok_answer(std::move(value))}.term(); };

  std::vector<Term::Pair> pairs;
  pairs.reserve(requests.entries.size());
  for (const auto& [key, entry] : requests.entries) pairs.emplace_back(key, entry.term());
  if (requests.is_deleted) pairs.emplace_back(atom(kDeletedMark), mark(Term()));
  if (requests.own_row_bytes > 0)
    pairs.emplace_back(atom(kRowsMark), mark(Term::unsigned_integer(requests.own_row_bytes)));
  if (!requests.defaults.is_nil()) pairs.emplace_back(atom(kDefaultsMark), mark(requests.defaults));
  return Term::map(std::move(pairs));
}

// Throws BadTerm.
std::size_t size_in_mark(const Term& mark) {
  const Term& result = mark[1];
  return static_cast<std::size_t>(result[1].to_int64());
}

}  // namespace

// ---- encoding --------------------------------------------------------------------------------

Snapshot Snapshot::of(Term version, const Term& state) {
  const auto bytes = std::make_shared<const Bytes>(external_form(state));
  return {std::move(version), Term::binary_view(BytesView(*bytes).substr(1), bytes)};
}

Bytes SavedRequests::encode() const {
  Bytes bytes;
  encode_body(to_term(horizon), AtomEncoding::minor_version_2, bytes);
  encode_body(entries_term(*this), AtomEncoding::minor_version_2, bytes);
  return bytes;
}

ServerRecord::ServerRecord(const Term& version, const Term& state, const SavedRequests& requests)
    : term_(tuple(atom(kRecordTag), format_term(format_for(requests.own_row_bytes)), version, state,
                  to_term(requests.horizon), entries_term(requests))) {}

Term ServerRecord::term(const Term& side_rows) const {
  if (side_rows.is_nil()) return term_;

  const auto stored = term_.elements().first(RecordField::kSideRows);
  std::vector<Term> fields(stored.begin(), stored.end());
  fields.push_back(side_rows);
  return Term::tuple(std::move(fields));
}

Term ServerRecord::as_takeover() const {
  const Term& entries = term_[RecordField::kEntries];
  if (!entries.is_map()) return term_;

  std::vector<Term::Pair> pairs(entries.pairs().begin(), entries.pairs().end());
  pairs.emplace_back(atom(kTakeoverMark), Term());
  std::vector<Term> fields(term_.elements().begin(), term_.elements().end());
  fields[RecordField::kEntries] = Term::map(std::move(pairs));
  return Term::tuple(std::move(fields));
}

ServerRecord::Encoded ServerRecord::encode(Format format, const Snapshot& snapshot,
                                           BytesView requests) {
  // The arity follows the version byte and SMALL_TUPLE_EXT, and has to count the appended fields.
  constexpr std::size_t kArityAt = 2;
  const auto record = std::make_shared<Bytes>(
      external_form(tuple(atom(kRecordTag), format_term(format), snapshot.version)));
  record->at(kArityAt) = RecordField::kSideRows;

  const BytesView state = snapshot.bytes.bytes();
  const std::size_t state_at = record->size();
  record->reserve(state_at + state.size() + requests.size());
  record->append(state).append(requests);

  const BytesView all = *record;
  return {Term::binary_view(all, record),
          {snapshot.version, Term::binary_view(all.substr(state_at, state.size()), record)}};
}

// ---- parsing ---------------------------------------------------------------------------------

std::optional<ServerRecord> ServerRecord::from(const Term& term) {
  if (!term.is_tagged(kRecordTag, RecordField::kSideRows) &&
      !term.is_tagged(kRecordTag, RecordField::kSideRows + 1))
    return std::nullopt;

  const Term& format = term[RecordField::kFormat];
  if (format != format_term(Format::plain) && format != format_term(Format::with_rows))
    return std::nullopt;
  return ServerRecord(term);
}

const Term& ServerRecord::version() const { return term_[RecordField::kVersion]; }
const Term& ServerRecord::state() const { return term_[RecordField::kState]; }

const Term* ServerRecord::mark(const char* key) const {
  const Term& entries = term_[RecordField::kEntries];
  return entries.is_map() ? entries.find(key) : nullptr;
}

bool ServerRecord::is_deleted() const { return mark(kDeletedMark) != nullptr; }

bool ServerRecord::is_takeover() const { return mark(kTakeoverMark) != nullptr; }

std::size_t ServerRecord::own_row_bytes() const {
  const Term* const found = mark(kRowsMark);
  try {
    return found != nullptr ? size_in_mark(*found) : 0;
  } catch (const BadTerm&) { return 0; }
}

Term ServerRecord::defaults() const {
  const Term* const found = mark(kDefaultsMark);
  if (found == nullptr || !found->is_tuple(2) || !(*found)[1].is_tagged("ok", 2)) return {};
  const Term& structs = (*found)[1][1];
  const bool is_valid =
      structs.is_proper_list() && std::ranges::all_of(structs.elements(), &Term::is_map);
  return is_valid ? structs : Term();
}

SavedRequests ServerRecord::requests() const {
  SavedRequests requests{WallMs{term_[RecordField::kHorizon].to_int64()}};
  for (const auto& [key, entry] : term_[RecordField::kEntries].pairs()) {
    if (key.is_atom(kDeletedMark)) requests.is_deleted = true;
    else if (key.is_atom(kRowsMark)) requests.own_row_bytes = size_in_mark(entry);
    else if (!key.is_atom(kTakeoverMark) && !key.is_atom(kDefaultsMark))
      requests.entries.emplace_back(key, RequestEntry::from(entry));
  }
  return requests;
}

std::vector<store::SideRow> ServerRecord::side_rows() const {
  if (term_.size() <= RecordField::kSideRows) return {};
  return read_side_rows(term_[RecordField::kSideRows]);
}

}  // namespace supervisorring
