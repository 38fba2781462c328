#include "worker/remote/fault_record.h"

#include <algorithm>
#include <atomic>

#include "otp/dist/frame.h"
#include "supervisorring/external_format.h"
#include "worker/child/mailbox.h"

namespace supervisorring {
namespace {

// The entries differ in their arities.
constexpr std::size_t kFrameFields = 3, kLineFields = 2;
constexpr std::size_t kLargestField = std::size_t{16} << 10;
constexpr char kVersionTag = '\x83', kTupleTag = 'h', kBinaryTag = 'm';

}  // namespace

FaultRecordWriter::FaultRecordWriter(std::span<char> memory) : free_(memory) {
  // The encoder reserves generously after a large binary. Pages that stay unused cost nothing.
  entry_.reserve(8 * FaultRecord::kBytes);
}

void FaultRecordWriter::put(const Term& term) {
  encode_body(approximate_size(term) <= kLargestField ? term : Term(),
              AtomEncoding::minor_version_2, entry_);
}

void FaultRecordWriter::put(std::string_view text) {
  entry_ += kBinaryTag;
  append_frame(entry_, text.substr(0, kLargestField));
}

template <class... Fields>
void FaultRecordWriter::add(const Fields&... fields) {
  entry_ = {kTupleTag, sizeof...(fields)};
  (put(fields), ...);
  if (entry_.size() >= free_.size()) return;

  std::ranges::copy(entry_, free_.begin() + 1);
  std::atomic_signal_fence(std::memory_order_release);
  free_.front() = kVersionTag;
  free_ = free_.subspan(1 + entry_.size());
}

void FaultRecordWriter::blame(const CodeFault& fault) {
  add(fault.signal, fault.callback, fault.mangled_class, fault.pid, fault.name, fault.module,
      fault.child.supervisor, fault.child.id, integer(fault.is_server ? 1 : 0),
      integer(static_cast<int>(fault.cause)), fault.handler, fault.from,
      integer(fault.is_repeated_after_exit ? 1 : 0), fault.waiting);
}

void FaultRecordWriter::add_frame(std::string_view file, std::uint64_t offset,
                                  std::string_view symbol) {
  // A damaged address may have all 64 bits, and a big integer would be on the heap.
  add(file, integer(static_cast<std::int64_t>(offset)), symbol);
}

void FaultRecordWriter::add_line(LogLevel level, std::string_view text) {
  add(integer(static_cast<int>(level)), text);
}

// The faulting code may have overwritten the record too.
std::optional<FaultRecord> FaultRecord::read(BytesView bytes) {
  std::optional<FaultRecord> record;
  try {
    for (auto entry = decode(bytes); entry; entry = decode(bytes)) {
      bytes.remove_prefix(entry->bytes_used);
      const Term& fields = entry->term;
      std::size_t count = 0;
      const auto next = [&]() -> const Term& { return fields[count++]; };
      if (!record)
        record = {{.signal = next().bytes(),
                   .callback = next().bytes(),
                   .mangled_class = next().bytes(),
                   .pid = next(),
                   .name = next(),
                   .module = next(),
                   .child = {next(), next()},
                   .is_server = next() == integer(1),
                   .cause = static_cast<CodeFault::Cause>(next().to_int64()),
                   .handler = next(),
                   .from = next(),
                   .is_repeated_after_exit = next() == integer(1),
                   .waiting = next(),
                   .record = fields}};
      else if (fields.is_tuple(kFrameFields))
        record->stack.push_back({std::string(next().bytes()),
                                 static_cast<std::uint64_t>(next().to_int64()),
                                 std::string(next().bytes())});
      else if (fields.is_tuple(kLineFields))
        record->last_lines.emplace_back(static_cast<LogLevel>(fields[0].to_int64()),
                                        fields[1].bytes());
    }
  } catch (const BadTerm&) { return std::nullopt; }
  const bool is_sound = record && (!record->fault.pid.is_pid() || record->fault.module.is_atom()) &&
                        (record->fault.from.is_nil() || record->fault.from.is_tuple(2)) &&
                        record->fault.waiting.is_proper_list();
  return is_sound ? record : std::nullopt;
}

}  // namespace supervisorring
