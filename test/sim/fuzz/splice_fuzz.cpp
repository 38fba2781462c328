// Whatever a disk or a server could give as a delta, or as the head and rows of a spliced state.
//
// An input is two byte strings, the first behind its length in one byte. Beyond not crashing:
// the deltas compose as they apply, and a spliced state reads as what was written.
#include "driver.h"
#include "otp/util/delta.h"
#include "storage/interface/spliced_state.h"

using namespace supervisorring;
using fuzz::hold;

static const std::string& base() {
  static const std::string bytes = [] {
    std::string text;
    for (int i = 0; text.size() < 9'000; ++i) text += std::to_string(i * 7'919);
    return text;
  }();
  return bytes;
}

static void check_deltas(std::string_view first, std::string_view second) {
  const auto both = delta::composed(first, second);
  const auto middle = delta::applied(base(), first);
  if (!middle) return;
  hold(delta::size_after(first) == middle->size(), "a delta tells its size");
  if (const auto found = delta::between(base(), *middle))
    hold(delta::applied(base(), *found) == middle, "a delta that was found applies");
  if (const auto last = delta::applied(*middle, second))
    hold(both && delta::applied(base(), *both) == last, "deltas compose");
}

static void check_states(std::string_view head, std::string_view change) {
  static const spliced::Update start = *spliced::with_base(base());
  if (auto next = spliced::with_delta(*start.head.bytes, change)) {
    next->rows.insert(next->rows.begin(), start.rows.begin(), start.rows.end());
    hold(spliced::make_whole(next->head, next->rows), "what was written can be read");
    hold(*next->head.bytes == delta::applied(base(), change), "it has the change");
  }
  (void)spliced::with_delta(head, change);
  store::Value value = store::Value::of(std::string(head));
  std::vector<store::SideRow> rows = start.rows;
  (void)spliced::predecessor_of(value);
  for (const std::string& name : spliced::row_names_of(value))
    if (name != rows.front().name) rows.push_back({name, {}, std::string(change)});
  (void)spliced::make_whole(value, rows);
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::string_view first = input.substr(0, data[0]), second = input.substr(first.size());
  check_deltas(first, second);
  check_states(first, second);
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  const std::string small = *delta::between(base(), std::string(base()).replace(99, 3, "new"));
  const std::string large = *delta::between(base(), base() + std::string(1'500, 'x'));
  const std::string head = *spliced::with_base(base())->head.bytes;
  std::vector<std::string> seeds;
  for (const std::string& change : {small, large})
    for (const std::string& first : {small, head, *spliced::with_delta(head, change)->head.bytes})
      seeds.push_back(std::string(1, static_cast<char>(first.size())).append(first).append(change));
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
