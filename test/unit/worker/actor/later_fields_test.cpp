// What an old class makes of the fields that a later release has added.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "supervisorring/durable.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"
#include "worker/child/later_fields.h"

namespace supervisorring {
namespace later_fields_test {

using test::T;
using ::testing::HasSubstr;

// Returns what is saved when the value has become `now`, or `refused`.
Term saved(const char* stored, const char* known, const char* now, const char* defaults = "[]") {
  const Term full = later_fields::found_in(T(stored), T(known));
  const auto [value, loss] = later_fields::carry(full, T(known), T(now), T(defaults));
  return loss.empty() ? value : atom("refused");
}

TEST(LaterFields, AtTheTopAreLikeColumns) {
  EXPECT_EQ(saved("#{n => 1, x => 2}", "#{n => 1}", "#{n => 5}"), T("#{n => 5, x => 2}"));
  EXPECT_EQ(saved("#{'__struct__' => open, x => 1}", "#{'__struct__' => open}",
                  "#{'__struct__' => paid}"),
            T("#{'__struct__' => paid}"));
}

TEST(LaterFields, FollowAValueThatMovesUnchanged) {
  const auto with = [](const char* now) {
    return saved("#{a => [#{n => 1, x => a}, #{n => 2, x => b}], b => #{}}",
                 "#{a => [#{n => 1}, #{n => 2}], b => #{}}", now);
  };
  EXPECT_EQ(with("#{a => [#{n => 3}, #{n => 2}, #{n => 1}], b => #{}}"),
            T("#{a => [#{n => 3}, #{n => 2, x => b}, #{n => 1, x => a}], b => #{}}"));
  EXPECT_EQ(with("#{a => [#{n => 2}], b => #{7 => {#{n => 1}}}}"),
            T("#{a => [#{n => 2, x => b}], b => #{7 => {#{n => 1, x => a}}}}"));
  EXPECT_EQ(with("#{a => [#{n => 2}], b => #{}}"), T("#{a => [#{n => 2, x => b}], b => #{}}"));
  EXPECT_EQ(with("#{a => [#{n => 1}, #{n => 3}], b => #{}}"), atom("refused"));
}

TEST(LaterFields, OfEqualValuesAreNotGuessed) {
  const auto with = [](const char* now) {
    return saved("[#{n => 0, x => a}, #{n => 0, x => b}]", "[#{n => 0}, #{n => 0}]", now);
  };
  EXPECT_EQ(with("[#{n => 0}]"), atom("refused"));
  EXPECT_EQ(with("[#{n => 0}, #{n => 0}, #{n => 0}]"), atom("refused"));
  EXPECT_EQ(with("[]"), T("[]"));
}

TEST(LaterFields, ThatHaveTheirDefaultsHinderNoChange) {
  const auto with = [](const char* defaults) {
    return saved("[#{n => 1, x => none}]", "[#{n => 1}]", "[#{n => 2}]", defaults);
  };
  EXPECT_EQ(with("[#{n => 0, x => none}]"), T("[#{n => 2}]"));
  EXPECT_EQ(with("[]"), atom("refused"));
  EXPECT_EQ(with("[#{n => 0, x => none}, #{n => 0, x => other}]"), atom("refused"));
}

// ---- two releases of one server ---------------------------------------------------------------

struct NewPerson {
  int name = 0, age = 0, email = 0;
};
SR_MAP(NewPerson, name, age, email);
struct OldPerson {
  int name = 0, age = 0;
};
SR_MAP(OldPerson, name, age);
struct CarryingPerson {
  int name = 0, age = 0;
  LaterFields later_fields;
};
SR_MAP(CarryingPerson, name, age);

struct Edit {
  int kind = 0, seat = 0, other = 0, name = 0;
};
SR_MAP(Edit, kind, seat, other, name);
constexpr int kKindsOfEdits = 9;

template <class People>
void apply_edit(People& people, const Edit& edit) {
  auto& [seats, queue] = people;
  typename decltype(people.queue)::value_type newcomer;
  newcomer.name = edit.name;
  const auto seat = seats.find(edit.seat), other = seats.find(edit.other);
  const bool is_seated = seat != seats.end();

  if (edit.kind == 0) seats[edit.seat] = newcomer;
  if (edit.kind == 1) queue.insert(queue.begin(), newcomer);
  if (edit.kind == 2) seats.erase(edit.seat);
  if (edit.kind == 3 && is_seated) ++seat->second.age;
  if (edit.kind == 4 && is_seated && other != seats.end()) std::swap(seat->second, other->second);
  if (edit.kind == 5 && is_seated) queue.push_back(seats.extract(seat).mapped());
  if (edit.kind == 6) std::ranges::reverse(queue);
  if (edit.kind == 7 && !queue.empty()) ++queue.front().age;
  if (edit.kind == 8 && !queue.empty()) {
    seats[edit.seat] = queue.back();
    queue.pop_back();
  }
}

#define RELEASE(Name, Person)                                                     \
  struct Name##People {                                                           \
    std::map<int, Person> seats;                                                  \
    std::vector<Person> queue;                                                    \
  };                                                                              \
  SR_STATE(Name##People, 1, seats, queue);                                        \
  struct Name : Actor<Name, Name##People> {                                       \
    void edit(const Edit& edit) { apply_edit(state, edit); }                      \
    void seat(int number, const Person& person) { state.seats[number] = person; } \
    void file(const Person& person) { durable::put_row("people", 1, person); }    \
    void refile(const Person& person) {                                           \
      durable::delete_row("people", 1);                                           \
      file(person);                                                               \
    }                                                                             \
  };                                                                              \
  SR_HANDLERS(Name, edit, seat, file, refile)
RELEASE(NewHall, NewPerson);
RELEASE(OldHall, OldPerson);
RELEASE(CarryingHall, CarryingPerson);
#undef RELEASE

// Each move of the worker deploys the release that `make` has then.
struct Deploys {
  template <class Release>
  void deploy() {
    make = [] { return std::make_unique<Release>(); };
    hall.move();
  }
  // Returns false if the request has failed.
  template <class... Arguments>
  bool ask(const char* name, const Arguments&... arguments) {
    return hall.call(tuple(atom(name), as_term(arguments)...)) == atom("ok");
  }

  GenServerFactory make = [] { return std::make_unique<NewHall>(); };
  TestWorkerBase hall{AsServer(), [this] { return make(); }};
};

TEST(ARollback, RefusesToGiveAdasAddressToBob) {
  Deploys ring;
  ring.ask("seat", 1, NewPerson{.name = 1, .email = 7});
  ring.ask("seat", 2, NewPerson{.name = 2});
  ring.deploy<OldHall>();

  EXPECT_FALSE(ring.ask("seat", 1, OldPerson{.name = 3}));
  EXPECT_THAT(to_text(ring.hall.failed().at(0).message), HasSubstr("LaterFields later_fields;"));
  // The recorded defaults outlast the writes and moves of the old class.
  EXPECT_TRUE(ring.ask("seat", 3, OldPerson{.name = 4}));
  ring.deploy<OldHall>();
  EXPECT_TRUE(ring.ask("seat", 2, OldPerson{.name = 5}));
}

TEST(ARollback, LeavesTheColumnsOfARowThatItHasNotRead) {
  Deploys ring;
  ring.ask("file", NewPerson{.name = 1, .email = 7});
  ring.deploy<OldHall>();

  ring.ask("file", OldPerson{.name = 1, .age = 30});
  EXPECT_EQ(ring.hall.saved_rows().at(0).value, T("#{name => 1, age => 30, email => 7}"));
  ring.ask("refile", OldPerson{.name = 2});
  EXPECT_EQ(ring.hall.saved_rows().at(0).value, T("#{name => 2, age => 0}"));
}

// The model is the new class, which gets each edit that the old one has acknowledged.
template <class Old>
int refusals_of_random_edits(unsigned seed) {
  std::mt19937 random(seed);
  const auto below = [&](int end) { return static_cast<int>(random() % unsigned(end)); };
  Deploys ring;
  NewHallPeople model;
  int names = 0, refusals = 0;

  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 4; ++i) {
      const int seat = below(5);
      ++names;
      model.seats[seat] = {.name = names, .email = below(2) * names};
      EXPECT_TRUE(ring.ask("seat", seat, model.seats[seat]));
    }
    ring.deploy<Old>();
    for (int i = 0; i < 12; ++i) {
      const Edit edit{below(kKindsOfEdits), below(5), below(5), ++names};
      if (ring.ask("edit", edit)) apply_edit(model, edit);
      else ++refusals;
    }
    ring.deploy<NewHall>();
    const auto loaded = detail::from_stored<NewHallPeople>(ring.hall.saved().value(), false);
    EXPECT_EQ(as_term(loaded.value()), as_term(model)) << "seed " << seed;
  }
  return refusals;
}

TEST(ARollback, LosesNoLaterFieldAndPutsNoneOnAnotherValue) {
  int refusals = 0;
  for (unsigned seed = 1; seed <= 200; ++seed) {
    refusals += refusals_of_random_edits<OldHall>(seed);
    EXPECT_EQ(refusals_of_random_edits<CarryingHall>(seed), 0);
  }
  // Only edits and replacements of the people who have an address may be refused.
  EXPECT_GT(refusals, 0);
  EXPECT_LT(refusals, 200 * 60 / 5);
}

}  // namespace later_fields_test
}  // namespace supervisorring
