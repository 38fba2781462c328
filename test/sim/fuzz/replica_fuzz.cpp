// Whatever a member could send about the replicated map, into a Replica that has a map of its own.
//
// An input is a row of external terms, each a message. Beyond not crashing: a refusal is one line,
// what is sent and stored afterwards can be read, and so the map starts again from its disk.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "driver.h"
#include "storage/spec_map/replica.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;
using namespace supervisorring::replica;
using fuzz::hold;

static std::unique_ptr<Replica> make_map() {
  return std::make_unique<Replica>(
      atom("a"), 2, [life = 0ull]() mutable { return ++life << 8; }, Limits{50, 4, 1 << 20});
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  BytesView input(reinterpret_cast<const char*>(data), size);
  const auto map = make_map();
  std::map<Bytes, Row> disk;
  const auto perform = [&] {
    for (const Effect& effect : map->take_effects()) {
      if (const auto* sent = std::get_if<Send>(&effect))
        hold(read_message(sent->message).ok(), "what is sent can be read");
      if (const auto* store = std::get_if<Store>(&effect)) {
        for (const Row& row : store->rows)
          if (row.value) disk.insert_or_assign(external_form(row.key), row);
          else disk.erase(external_form(row.key));
        map->persisted(store->number);
      }
    }
  };
  map->members({atom("a"), atom("b")});
  map->connected(atom("b"));
  for (int key = 0; key < 5; ++key) hold(map->write(integer(key), atom("v")).ok(), "it is written");
  perform();
  while (const auto message = decode(input)) {
    input.remove_prefix(message->bytes_used);
    const auto taken = map->received(atom("b"), message->term);
    hold(taken.ok() || taken.error().find('\n') == Bytes::npos, "a refusal is one line");
    hold(map->write(integer(9), message->term).ok(), "it can be written to");
    map->tick();
    perform();
  }
  std::vector<Row> rows;
  for (const auto& [key, row] : disk) rows.push_back(row);
  hold(make_map()->start(rows).ok(), "what was stored can be read");
  return 0;
}

static std::vector<std::string> fuzz_seeds() {
  const auto bytes = [](std::initializer_list<std::string_view> texts) {
    std::string all;
    for (const std::string_view text : texts) all += external_form(*parse_term(text));
    return all;
  };
  return {bytes({"{digest, 9, 1}", "{clock, {9, {7, 0, 0}, #{9 => 2}}}",
                 "{missed, 1, [{9, 1, k, [], [v]}, {9, 2, k, [{9, 1}], []}]}",
                 "{changes, [{9, 3, k, [{257, 1}], [w]}]}", "{got, 257, 5, 5}", "{more, 1}"}),
          bytes({"{clock, {9, {7, 1, 1}, #{9 => 2, 5 => 3}}}", "{part, 1, [{k, [{9, 1, v}]}]}",
                 "{last, 1, [{j, [{5, 3, v}]}], {9, {7, 1, 1}, #{9 => 2, 5 => 3}}}",
                 "{want, 4, {9, {7, 1, 1}, #{}}}", "{more, 4}", "{more, 4}"}),
          bytes({"{clock, {9, {7, 0, 0}, #{257 => 5}}}",
                 "{ask, 7, 1, [a, b], [5], #{257 => 5, 5 => 1}}",
                 "{clock, {9, {7, 1, 0}, #{257 => 5, 5 => -1}}}", "{yes, 1}",
                 "{ask, 7, 1, [a, b], [], #{}}"})};
}

SUPERVISORRING_FUZZ_MAIN
