// Whatever a person could type as an id, or as the value of a setting.
//
// Beyond not crashing: an id can be sent, and white space around a value changes nothing.
#include "driver.h"
#include "otp/term/typed_id.h"
#include "program/files/typed_values.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;
using fuzz::hold;

static void check_id(const std::optional<Term>& id) {
  if (!id) return;
  const Result<Term> sent = decode_whole(external_form(*id));
  hold(sent && *sent == *id, "an id can be sent");
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const IdReadings readings = read_id_both_ways(text);
  check_id(readings.erlang);
  check_id(readings.elixir);
  hold(read_id(text).ok() == (readings.erlang || readings.elixir), "either spelling is an id");

  const std::string padded = std::string(" ").append(text).append("\r\n");
  constexpr std::chrono::seconds kUnit{1};
  hold(typed_word(padded) == typed_word(text), "a word may be padded");
  hold(typed_number(padded) == typed_number(text), "a number may be padded");
  hold(typed_time(padded, kUnit) == typed_time(text, kUnit), "a time may be padded");
  hold(typed_time(text, kUnit).value_or(kUnit).count() >= 0, "no time is negative");
  hold(intended_path(padded) == intended_path(text), "a path may be padded");
  for (const std::string& item : typed_list({padded})) hold(!item.empty(), "no item is empty");
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  return {"{room, \"lobby\", <<1,2>>, 'A b', [1|2], #{a => 1.5e3}, 16#ff, $a}",
          R"({:room, "caf\u00e9\n", 'abc', ~c"x", <<1, 2>>, [a: 1, "b c": nil], -0x1F, 1_000})",
          "%My.Room{id: %{1 => :\"a b\"}}",
          ":Keep_All",
          "9223372036854775807",
          "1h30m",
          "\"1.5s\"",
          "a@h, b@h c@h",
          "~/data",
          "\xEF\xBB\xBF 5m"};
}

SUPERVISORRING_FUZZ_MAIN
