// Whatever file an operator could give to `ringnode restore`.
//
// Beyond not crashing: a refusal is one line, and a record that was read can be written and read
// again. The records come before the file's digest, so a wrong digest hides none of them.
#include "driver.h"
#include "otp/dist/wire.h"
#include "program/cli/backup_file.h"
#include "storage/interface/backup_record.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;
using fuzz::hold;

static bool is_read(const auto& result) {
  hold(result.ok() || result.error().find('\n') == std::string::npos, "a refusal is one line");
  return result.ok();
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string bytes(reinterpret_cast<const char*>(data), size);
  const InputFile file{"backup", OwnedStream(::fmemopen(bytes.data(), size, "r"))};
  auto reader = BackupReader::open(file);
  if (!is_read(reader)) return 0;
  for (auto page = reader->next(); is_read(page) && *page; page = reader->next()) {
    for (const Term& term : (*page)->elements()) {
      const auto record = read_backup_record(term);
      if (!is_read(record)) continue;
      const auto again = read_backup_record(to_term(*record));
      hold(again && to_term(*again) == to_term(*record), "a record is read as it was written");
    }
  }
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  const auto file = [](int version, std::vector<Term> terms) {
    terms.insert(terms.begin(), tuple(atom("supervisorring_backup"), integer(version)));
    Bytes bytes;
    for (const Term& term : terms) {
      detail::put32(bytes, static_cast<std::uint32_t>(external_form(term).size()));
      bytes += external_form(term);
    }
    return bytes;
  };
  const Term old = *parse_term(
      "[{state, {sup, 1}, [a]}, {state, {sup, <<1>>, part}, 2},"
      " {child, sup, c, {c, {m, f, []}, permanent, 5000, worker, [m]}}]");
  BackupRecord state = read_backup_record(old[0]).value();
  state.side_rows.push_back({"timer", store::DueTime{1}, "t"});
  const Term records = list({to_term(state), to_term(read_backup_record(old[2]).value())});
  const Term digest = binary(std::string(32, 'x')), end = tuple(atom("end"), integer(7), digest);
  return {file(1, {old, end}), file(2, {records, end}),
          file(3, {records, tuple(atom("end"), integer(7), atom("consistent")), digest})};
}

SUPERVISORRING_FUZZ_MAIN
