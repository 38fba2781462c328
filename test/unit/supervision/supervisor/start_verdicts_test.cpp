// What becomes of a start that has failed, and of an exit that is no error.
#include <gtest/gtest.h>

#include "supervision/supervisor/child_exits.h"
#include "supervision/supervisor/start_failure.h"
#include "supervisorring/term.h"

namespace supervisorring {
namespace {

TEST(StartFailures, EachReasonHasItsRemedy) {
  using enum StartRemedy;
  const std::pair<const char*, StartRemedy> table[] = {
      {"no_quorum", retry},
      {"{held_by, <<\"b@h\">>}", retry},
      {"killed", retry},
      {"{{no_program, left}, {m, f, []}}", retry},
      {"<<\"no_quorum\">>", fail},
      {"not_found", fail},
      {"{quarantined, <<\"SIGSEGV\">>}", fail},
      {"{bad_state, {version, 2}}", ask_every_member},
      {"{bad_state, <<\"price: 19.99 would be saved as 19\">>}", ask_every_member},
      {"{cpp_exception, <<\"boom\">>}", ask_a_beam},
      {"{no_cpp_class, m, a@h}", ask_a_beam},
      {"{badarg, [{m, f, 1, []}]}", ask_a_beam}};
  for (const auto& [reason, remedy] : table)
    EXPECT_EQ(remedy_for(StartFailure(parse_term(reason).value()).kind), remedy) << reason;
}

TEST(QuietExits, OnlyThoseOfAHandoffOrAStopDoNotCount) {
  using enum RestartType;
  using enum ExitCause;
  using enum ExitVerdict;
  const std::pair<ExitFacts, ExitVerdict> table[] = {
      {{permanent, unknown, false}, counts},
      {{permanent, member_stops, true}, counts},
      {{transient, unknown, false}, counts},
      {{transient, unknown, true}, moves},
      {{transient, member_stops, false}, is_left},
      {{transient, member_stops, true}, moves},
      {{transient, ExitCause::link, false}, restarts_free},
      {{temporary, member_stops, false}, counts},
      {{temporary, ExitCause::link, false}, counts},
      {{temporary, unknown, true}, moves}};
  for (std::size_t row = 0; row < std::size(table); ++row)
    EXPECT_EQ(judge_exit(table[row].first), table[row].second) << row;
}

}  // namespace
}  // namespace supervisorring
