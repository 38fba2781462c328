#include "worker/server/message_rows.h"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "otp/term/big_endian.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kMessageRowFormat = 1;
constexpr std::int64_t kMetaNoteFormat = 1;
constexpr std::size_t kMessageRowNameBytes = 9;

void expect_of_row(bool holds, const char* what, const Term& found) {
  if (!holds) throw BadTerm(std::string("expected ") + what + ", got " + to_text(found, 100));
}

std::int64_t row_figure(const Term& term) {
  const std::int64_t value = term.to_int64();
  expect_of_row(value >= 0 && WallMs{value} < kParked, "a count or a time", term);
  return value;
}

const Term& row_bytes(const Term& term) {
  expect_of_row(term.is_binary(), "a binary", term);
  return term;
}

void expect_tagged_pair(const Term& term) {
  expect_of_row(term.is_tuple(2) && term[0].is_atom(), "an atom and a term", term);
}

const Term* notes_map(const Term& body) {
  const auto elements = body.elements();
  return !elements.empty() && elements.back().is_map() ? &elements.back() : nullptr;
}

Term without_notes(const Term& body) {
  if (notes_map(body) == nullptr) return body;
  return Term::tuple(std::vector<Term>(body.elements().begin(), body.elements().end() - 1));
}

Term with_notes_map(const Term& body, const Term& notes) {
  std::vector<Term> elements(body.elements().begin(), body.elements().end());
  elements.push_back(notes);
  return Term::tuple(std::move(elements));
}

RowKind kind_of_queue(const Term& queue) {
  if (queue.is_tagged("timer", 2)) return RowKind::timer;
  if (queue.is_tagged("message", 2)) return RowKind::message;
  if (queue.is_tagged("receipt", 2)) return RowKind::receipt;
  expect_of_row(queue.is_tagged("dead", 2), "a queue", queue);
  return RowKind::dead;
}

// The id may have the notes, as it does where it is stored.
MessageRow checked_row(RowQueue queue, std::int64_t number, const Term& id, WallMs due, Term body) {
  if (id.is_tuple(3) && notes_map(body) == nullptr) body = with_notes_map(body, id[2]);
  MessageRow row{std::move(queue), number, RowId::from(id), due, std::move(body)};
  check_row(row);
  return row;
}

}  // namespace

std::optional<RowKind> kind_of_row(std::string_view name) {
  using enum RowKind;
  if (name.size() != kMessageRowNameBytes) return std::nullopt;
  for (const RowKind kind : {timer, message, receipt, dead})
    if (name[0] == static_cast<char>(kind)) return kind;
  return std::nullopt;
}

std::string numbered_row(char kind, std::uint64_t number) {
  Bytes name(1, kind);
  detail::put64(name, number);
  return name;
}

std::uint64_t number_of_row(std::string_view name) {
  return detail::get_big_endian(name, 1, name.size() - 1);
}

RowQueue::RowQueue(Term queue) : term_(std::move(queue)), kind_(kind_of_queue(term_)) {}

RowQueue::RowQueue(const ReceiptKey& key)
    : RowQueue(tuple(atom("receipt"), tuple(key.sender, key.origin))) {}

MessageRow MessageRow::decode(const store::SideRow& side_row) {
  const Result<Term> decoded = decode_whole(side_row.bytes);
  if (!decoded) throw BadTerm(decoded.error());
  const Term& content = *decoded;
  expect_of_row(content.is_tuple(4) && content[0] == integer(kMessageRowFormat),
                "a row of format 1", content);
  const auto number = static_cast<std::int64_t>(number_of_row(side_row.name));
  return checked_row(RowQueue(content[1]), number, content[2], static_cast<WallMs>(side_row.due),
                     content[3]);
}

MessageRow MessageRow::from_listing(RowQueue queue, const Term& listed) {
  return checked_row(std::move(queue), listed[0].to_int64(), listed[1],
                     WallMs{listed[2].to_int64()}, listed[3]);
}

// The notes are stored in the id, where release 0.4 keeps them without looking at them.
store::SideRow MessageRow::encode() const {
  const Term* const notes = notes_map(body);
  const Term stored_id =
      notes != nullptr ? tuple(id.origin, integer(id.counter), *notes) : id.term();
  const Term content =
      tuple(integer(kMessageRowFormat), queue.term(), stored_id, without_notes(body));
  return {name(), static_cast<store::DueTime>(due), external_form(content)};
}

std::string MessageRow::name() const {
  return numbered_row(static_cast<char>(queue.kind()), static_cast<std::uint64_t>(number));
}

RowNotes RowNotes::in(const Term& body) {
  RowNotes notes;
  const Term* const map = notes_map(body);
  if (map == nullptr) return notes;
  if (const Term* const attempts = map->find("attempts"))
    notes.retry.attempts = row_figure(*attempts);
  if (const Term* const backoff = map->find("backoff")) {
    notes.retry.first_ms = row_figure((*backoff)[0]);
    notes.retry.longest_ms = row_figure((*backoff)[1]);
  }
  if (const Term* const time = map->find("since")) notes.since = WallMs{row_figure(*time)};
  if (const Term* const mark = map->find("marks")) {
    notes.marks = row_figure((*mark)[0]);
    notes.marked_for = (*mark)[1];
    notes.marked_at = WallMs{row_figure((*mark)[2])};
  }
  if (const Term* const incarnation = map->find("marked_in")) notes.marked_in = *incarnation;
  if (const Term* const note = map->find("meta"))
    if (note->is_tuple(2) && (*note)[0] == integer(kMetaNoteFormat) && (*note)[1].is_binary())
      notes.meta = (*note)[1];
  return notes;
}

Term RowNotes::added_to(const Term& body) const {
  constexpr RetryPolicy kUsual;
  std::vector<Term::Pair> pairs;
  if (retry.attempts != kUsual.attempts)
    pairs.emplace_back(atom("attempts"), integer(retry.attempts));
  if (retry.first_ms != kUsual.first_ms || retry.longest_ms != kUsual.longest_ms)
    pairs.emplace_back(atom("backoff"), tuple(integer(retry.first_ms), integer(retry.longest_ms)));
  if (marks)
    pairs.emplace_back(atom("marks"), tuple(integer(*marks), marked_for, to_term(marked_at)));
  if (marks && !marked_in.is_nil()) pairs.emplace_back(atom("marked_in"), marked_in);
  if (!meta.is_nil()) pairs.emplace_back(atom("meta"), tuple(integer(kMetaNoteFormat), meta));
  if (since) pairs.emplace_back(atom("since"), to_term(*since));
  return pairs.empty() ? body : with_notes_map(body, Term::map(std::move(pairs)));
}

Term with_notes(const Term& body, const RowNotes& notes) {
  return notes.added_to(without_notes(body));
}

TimerBody TimerBody::from(const Term& body) {
  return {body[0],
          row_bytes(body[1]),
          WallMs{row_figure(body[2])},
          row_figure(body[3]),
          row_figure(body[4]),
          RowNotes::in(body)};
}

MessageBody MessageBody::from(const Term& body) {
  return {row_bytes(body[0]), row_figure(body[1]), row_figure(body[2]), RowNotes::in(body)};
}

DeadBody DeadBody::from(const Term& body) {
  expect_tagged_pair(body[2]);
  return {body[0],
          row_bytes(body[1]),
          body[2],
          row_bytes(body[3]),
          WallMs{row_figure(body[4])},
          RowNotes::in(body)};
}

void check_row(const MessageRow& row) {
  row_figure(integer(row.number));
  row_figure(integer(row.id.counter));
  switch (row.queue.kind()) {
    case RowKind::timer: TimerBody::from(row.body); break;
    case RowKind::dead: DeadBody::from(row.body); break;
    case RowKind::message:
      expect_tagged_pair(row.queue.target());
      MessageBody::from(row.body);
      break;
    case RowKind::receipt:
      expect_tagged_pair(row.queue.receipt().sender);
      row_bytes(row.queue.receipt().origin);
      ReceiptBody::from(row.body);
      break;
  }
}

}  // namespace supervisorring
