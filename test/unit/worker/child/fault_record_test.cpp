#include "worker/remote/fault_record.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

class FaultRecords : public testing::Test {
 protected:
  std::optional<FaultRecord> read() const { return FaultRecord::read(memory_); }

  Bytes memory_ = Bytes(FaultRecord::kBytes, '\0');
  FaultRecordWriter writer_{memory_};
  CodeFault fault_{.signal = "SIGSEGV",
                   .callback = "handle_call",
                   .mangled_class = "5Names",
                   .pid = Term::pid(atom("a@h"), 1, 0, 1),
                   .module = atom("names"),
                   .child = {atom("pool"), integer(7)},
                   .is_server = true,
                   .cause = CodeFault::Cause::call,
                   .handler = atom("initial"),
                   .from = tuple(atom("caller"), atom("tag"))};
};

TEST_F(FaultRecords, AreEmptyUntilTheBlame) { EXPECT_FALSE(read()); }

TEST_F(FaultRecords, HaveTheBlameAndWhatFollows) {
  writer_.blame(fault_);
  writer_.add_frame("names.so", UINT64_MAX, "initial");
  writer_.add_line(LogLevel::notice, "last words");

  const FaultRecord record = read().value();
  EXPECT_EQ(record.fault.line("it", ""),
            "SIGSEGV in the code of the C++ child names (class Names), in handle_call, as child 7 "
            "of pool: it ends. Handler: initial");
  EXPECT_EQ(record.fault.from, fault_.from);
  EXPECT_EQ(record.fault.cause, CodeFault::Cause::call);
  EXPECT_EQ(record.stack.at(0).offset, UINT64_MAX);
  EXPECT_EQ(record.last_lines.at(0).second, "last words");
}

TEST_F(FaultRecords, KeepTheBlameBesideLargeValues) {
  fault_.child.id = binary(std::string(FaultRecord::kBytes, 'x'));
  writer_.blame(fault_);
  for (int i = 0; i < 100; ++i) writer_.add_line(LogLevel::notice, std::string(100'000, 'x'));

  EXPECT_EQ(read().value().fault.pid, fault_.pid);
}

TEST_F(FaultRecords, SurviveAnyDamagedByte) {
  writer_.blame(fault_);
  writer_.add_frame("names.so", 1, "initial");
  std::size_t readable = 0;
  for (char& byte : std::span(memory_).first(200))
    for (const char damage : {'\0', 'a', 'j', '\xff'}) {
      const char before = std::exchange(byte, damage);
      if (const auto record = read()) readable += record->fault.line("it", "").size();
      byte = before;
    }
  EXPECT_GT(readable, 0U);
}

}  // namespace
}  // namespace supervisorring
