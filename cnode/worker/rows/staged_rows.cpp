#include "worker/rows/staged_rows.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

#include "supervisorring/gen_server.h"
#include "supervisorring/stored_form.h"
#include "worker/rows/row_format.h"

namespace supervisorring {
namespace {

// It is the limit of a state.
constexpr std::size_t kMaxBytesOfRow = 1U << 20;
// The write of one step must not hold up those of other servers for long.
constexpr std::size_t kMaxStagedBytes = 8U << 20;
// It bounds the number of rows, on which the time of a backup or restore depends.
constexpr std::size_t kLeastSizeOfRow = 256;

[[noreturn]] void refuse_rows(const std::string& why) {
  throw GenServer::Exit{tuple(atom("not_saved"), binary(why))};
}

}  // namespace

std::size_t size_of_row(BytesView name, const Term& bytes) {
  return std::max(kLeastSizeOfRow, name.size() + (bytes.is_nil() ? 0 : bytes.bytes().size()));
}

void StagedRows::stage(Bytes name, Term bytes, Counts counts, durable::RowType::Reencode reencode) {
  if (!bytes.is_nil() && bytes.bytes().size() > kMaxBytesOfRow)
    refuse_rows("the row has " + std::to_string(bytes.bytes().size()) +
                " bytes, and the limit is 1 MiB");

  const auto earlier = changes_.find(name);
  const std::size_t dropped = earlier == changes_.end() ? 0 : size_of_row(name, earlier->second);
  const std::size_t staged = bytes_ - std::min(bytes_, dropped) + size_of_row(name, bytes);
  if (counts == Counts::no) exempt_bytes_ += staged - std::min(staged, bytes_);
  if (staged > kMaxStagedBytes + exempt_bytes_)
    refuse_rows("the callback changes more than 8 MiB of rows");

  if (reencode != nullptr && (earlier == changes_.end() || typed_.contains(name))) {
    typed_[name] = reencode;
    replaced_.erase(name);
  } else {
    typed_.erase(name);
  }
  bytes_ = staged;
  changes_.insert_or_assign(std::move(name), std::move(bytes));
}

void StagedRows::delete_read(const Term& rows) {
  for (const Term& row : rows.elements()) {
    const Bytes name(row[0].bytes());
    if (!changes_.contains(name)) replaced_[name] = size_of_row(name, row[1]);
    stage(name, Term(), Counts::no);
  }
}

std::optional<RowsQuery> StagedRows::missing_read() const {
  if (refusal_) return std::nullopt;
  RowsQuery query{RowsQuery::Kind::names};
  for (const auto& [name, bytes] : changes_)
    if (!replaced_.contains(name)) query.names.push_back(name);

  if (query.names.empty()) return std::nullopt;
  return query;
}

void StagedRows::take_replaced(const RowsQuery& asked, const Term& rows) {
  for (const Bytes& name : asked.names) replaced_[name] = 0;
  for (const Term& row : rows.elements()) {
    const BytesView name = row[0].bytes();
    replaced_[Bytes(name)] = size_of_row(name, row[1]);
    try {
      keep_later_fields(Bytes(name), row[1].bytes());
    } catch (const GenServer::Exit& refusal) { refuse(refusal.reason[1]); }
  }
}

// A row that the type cannot load, or that is of an earlier version, is simply replaced.
void StagedRows::keep_later_fields(const Bytes& name, BytesView replaced) {
  const auto type = typed_.find(name);
  if (type == typed_.end()) return;
  const auto old = row_format::decode(replaced);
  const Result<Term> known = old ? type->second(old->value, true) : Error{old.error()};
  if (!known) return;
  const auto form = detail::StoredForm::with_later_fields(old->value, *known);
  if (!form || !form->has_later_fields()) return;

  const row_format::RowValue put = row_format::decode(changes_.at(name).bytes()).value();
  if (put.version != old->version) return;
  const Term merged = binary(row_format::encode({put.version, form->restore(put.value)}));
  if (merged.bytes().size() > kMaxBytesOfRow)
    refuse_rows("with the fields of a later release, the row has more than 1 MiB");
  changes_.at(name) = merged;
}

std::size_t StagedRows::total_after(std::size_t before) const {
  if (refusal_) throw GenServer::Exit{tuple(atom("not_saved"), *refusal_)};
  if (missing_read()) throw std::logic_error("save_state() must not change rows");

  std::size_t total = before;
  for (const auto& [name, bytes] : changes_)
    if (!bytes.is_nil()) total += size_of_row(name, bytes);
  for (const auto& [name, size] : replaced_) total -= std::min(total, size);

  // A server that is beyond the limit can still shrink.
  if (total > kMaxBytesOfRows && total > before)
    refuse_rows("the rows would have " + std::to_string(total) + " bytes, and the limit is 48 MiB");
  return total;
}

}  // namespace supervisorring
