// Whatever the journal of states.db could hold, into its index and the readers of its rows.
//
// An input is the content of the first slot, which gets a right checksum here. Beyond not crashing:
// a refusal is one of corruption, and a journal that was read can be continued.
#include "driver.h"
#include "storage/embedded/codec.h"
#include "storage/embedded/rows.h"
#include "storage/sqlite/journal.h"

using namespace supervisorring;
using namespace supervisorring::store;
using fuzz::hold;

static sqlite::Connection& empty_file() {
  static sqlite::Connection file(":memory:", SQLITE_OPEN_READWRITE, "the journal");
  file.execute("CREATE TABLE IF NOT EXISTS journal (slot INTEGER PRIMARY KEY, sealed BLOB)");
  file.execute("DELETE FROM journal");
  return file;
}

static Transaction sample(std::int64_t number) {
  const Dot dot{Writer{1}, number};
  Record record{{"k", ""}, {{dot, Epoch{1}, number, Value::of("v")}}};
  record.seen.raise(dot);
  record.position = Position{number};
  return {{to_row(record)},
          {to_stored(Branch::of(record.key, dot), {"timer", DueTime{number}, "t"})},
          encode_header({CopyState::whole, record.seen})};
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sqlite::Connection& file = empty_file();
  Encoder out(size);
  out(false, std::string(reinterpret_cast<const char*>(data), size));
  sqlite::Query(file, "INSERT INTO journal VALUES (0, ?)", out.seal(Checksum{0})).next();
  Journal journal(file);
  JournalIndex index;
  const auto add = [&](Transaction transaction) { index.add(std::move(transaction)); };
  Journal::End end;
  try {
    end = journal.replay(encode_header({}), add);
  } catch (const DiskError& error) {
    hold(error.is_corrupt, "a refusal is one of corruption");
    return 0;
  }
  (void)decode_header(end.header);
  for (const auto& [key, row] : index.content().rows) {
    hold(row.body != nullptr, "a row has a body");
    (void)from_row(row);
  }
  for (const auto& [id, row] : index.content().side_rows) (void)from_stored(row);
  journal.append(end, sample(9));
  hold(journal.replay(encode_header({}), add).header == sample(9).header, "it can be continued");
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  Journal journal(empty_file());
  const Journal::End one = journal.append({encode_header({})}, sample(1));
  return {one.bytes, journal.append(one, sample(2)).bytes};
}

SUPERVISORRING_FUZZ_MAIN
