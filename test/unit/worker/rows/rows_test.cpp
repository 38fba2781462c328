// Rows beside the state of a C++ server, as a user's unit test sees them.
#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <map>
#include <random>
#include <string>
#include <variant>
#include <vector>

#include "supervisorring/durable.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring::rows_test {

using test::T;

struct Line {
  std::string author;
  std::optional<std::int64_t> likes;
};
SR_MAP(Line, author, likes);

struct Room {
  std::int64_t lines = 0;
  bool is_greeted = false;
};
SR_STATE(Room, 2, lines, is_greeted);

// It takes scripts of {put, Collection, Key, Value}, {get, Collection, Key},
// {delete, Collection, Key}, {range, Collection, Options}, `save`, `delete_self` and `crash`.
struct Chat : Actor<Chat, Room> {
  void say(const std::string& author) {
    durable::put_row("lines", ++state.lines, Line{author, {}});
  }
  Task<std::vector<std::pair<std::int64_t, Line>>> page(std::int64_t before) const {
    co_return co_await durable::rows<std::int64_t, Line>(
        "lines", durable::RowRange().before(before).last(2));
  }
  void fill(int first, int count, std::size_t bytes) {
    for (int key = first; key < first + count; ++key)
      durable::put_row("large", key, std::string(bytes, 'x'));
  }

  Task<std::vector<Term>> script(std::vector<Term> steps) {
    std::vector<Term> results;
    for (const Term& step : steps) {
      if (step.is_atom("crash")) throw Exit{atom("asked")};
      if (step.is_atom("save")) co_await save_checkpoint();
      if (step.is_atom("delete_self"))
        process().delete_child(atom("test"), {}, [](const Answer&) {});
      if (step.is_tuple()) results.push_back(co_await carry_out(step));
    }
    co_return results;
  }

  static Task<Term> carry_out(Term step) {
    const std::string collection(step[1].atom_name());
    if (step[0].is_atom("put")) durable::put_row(collection, step[2], step[3]);
    if (step[0].is_atom("delete")) durable::delete_row(collection, step[2]);
    if (step[0].is_atom("get"))
      co_return (co_await durable::get_row(collection, step[2])).value_or(atom("none"));
    if (!step[0].is_atom("range")) co_return atom("ok");

    durable::RowRange range;
    if (const Term* const key = step[2].find("after")) range = range.after(*key);
    if (const Term* const key = step[2].find("before")) range = range.before(*key);
    if (const Term* const count = step[2].find("first")) range = range.first(count->to_int64());
    if (const Term* const count = step[2].find("last")) range = range.last(count->to_int64());
    co_return as_term(co_await durable::rows(collection, range));
  }
};
SR_HANDLERS(Chat, say, page, fill, script);

Term ask(TestWorkerBase& server, const Term& request) {
  const std::optional<Term> reply = server.call(request);
  return reply ? *reply : server.failed().at(0).message;
}
Term run(TestWorkerBase& server, const std::string& steps) {
  return ask(server, tuple(atom("script"), T(steps)));
}
std::string text_of(const Term& reason) { return std::string(reason[1].bytes()); }

// ---- the comparison with an ordered map ---------------------------------------------------------

class Model {
 public:
  explicit Model(unsigned seed) : random_(seed) {}

  bool one_in(unsigned count) { return random_() % count == 0; }

  // Returns a random step with its result.
  std::pair<Term, Term> step() {
    const std::string name = one_in(2) ? "a" : "ab";
    Collection& rows = now[name];
    const Key key = any_key();
    if (one_in(2)) {
      const Term value = integer(static_cast<std::int64_t>(random_() % 1'000));
      rows.insert_or_assign(key, value);
      return {tuple(atom("put"), atom(name), as_term(key), value), atom("ok")};
    }
    if (one_in(3)) {
      rows.erase(key);
      return {tuple(atom("delete"), atom(name), as_term(key)), atom("ok")};
    }
    if (one_in(3))
      return {tuple(atom("get"), atom(name), as_term(key)),
              rows.contains(key) ? rows.at(key) : atom("none")};
    return range(name);
  }

  std::vector<SavedRow> saved_rows() const {
    std::vector<SavedRow> all;
    for (const auto& [name, rows] : saved)
      for (const auto& [key, value] : rows) all.push_back({name, as_term(key), value});
    return all;
  }

  using Key = std::variant<std::int64_t, std::string>;
  using Collection = std::map<Key, Term>;
  std::map<std::string, Collection> now, saved;

 private:
  Key any_key() {
    using Limits = std::numeric_limits<std::int64_t>;
    const std::vector<Key> edges{Limits::min(), Limits::max(),         255,    256,       "",
                                 "a",           std::string("a\0", 2), "\xff", "\xff\xff"};
    if (one_in(2)) return edges[random_() % edges.size()];
    return static_cast<std::int64_t>(random_() % 12) - 6;
  }

  std::pair<Term, Term> range(const std::string& name) {
    std::vector<Term::Pair> options;
    std::vector<std::pair<Key, Term>> rows(now[name].begin(), now[name].end());
    for (const bool is_lower : {true, false}) {
      if (one_in(2)) continue;
      const Key bound = any_key();
      options.emplace_back(atom(is_lower ? "after" : "before"), as_term(bound));
      std::erase_if(rows, [&](const auto& row) {
        return is_lower ? row.first <= bound : row.first >= bound;
      });
    }
    if (!one_in(3)) {
      const std::size_t count = random_() % 5;
      const bool takes_last = one_in(2);
      options.emplace_back(atom(takes_last ? "last" : "first"), as_term(count));
      while (rows.size() > count) rows.erase(takes_last ? rows.begin() : rows.end() - 1);
    }
    return {tuple(atom("range"), atom(name), Term::map(std::move(options))), as_term(rows)};
  }

  std::mt19937 random_;
};

TEST(Rows, BehaveAsAnOrderedMapThroughCrashesMovesAndDeletions) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    Model model(seed);
    TestWorker<Chat> chat{AsServer()};
    for (int request = 0; request < 200; ++request) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", request " + std::to_string(request));
      std::vector<Term> steps, results;
      while (!model.one_in(6)) {
        const auto [step, result] = model.step();
        steps.push_back(step);
        results.push_back(result);
        if (!model.one_in(20)) continue;
        steps.push_back(atom("save"));
        model.saved = model.now;
      }

      Term expected = Term::list(results);
      if (model.one_in(40)) {
        steps.push_back(atom("delete_self"));
        if (model.one_in(4)) steps.push_back(atom("crash"));
        model.now.clear();
      } else if (model.one_in(5)) {
        steps.push_back(atom("crash"));
      }
      if (!steps.empty() && steps.back().is_atom("crash")) {
        expected = atom("asked");
        model.now = model.saved;
      }
      model.saved = model.now;

      ASSERT_EQ(ask(chat, tuple(atom("script"), Term::list(steps))), expected);
      ASSERT_EQ(chat.saved_rows(), model.saved_rows());
      if (model.one_in(10)) chat.move();
    }
  }
}

// ---- types and versions -------------------------------------------------------------------------

TEST(Rows, HaveTypes) {
  TestWorker<Chat> chat{AsServer()};
  for (const char* author : {"ada", "bob", "cy", "di"})
    chat.cast(tuple(atom("say"), binary(author)));
  EXPECT_EQ(ask(chat, T("{page, 4}")), T(R"([{2, #{author => <<"bob">>, likes => nil}},
                                              {3, #{author => <<"cy">>, likes => nil}}])"));
}

AsServer with_line(const std::string& line, std::int64_t version) {
  AsServer server;
  server.saved = T("#{lines => 1}");
  server.version = version;
  server.rows = {{"lines", integer(1), T(line)}};
  return server;
}

struct Likes : Actor<Likes, Room> {
  Task<void> like() {
    Line line = *co_await durable::get_row<Line>("lines", 1);
    line.likes = 1;
    durable::put_row("lines", 1, line);
  }
  Task<Term> show() const { co_return *co_await durable::get_row("lines", 1); }
};
SR_HANDLERS(Likes, like, show);

// After a rollback, each read of a row from the later release failed.
TEST(Rows, KeepTheFieldsOfALaterRelease) {
  TestWorker<Likes> chat(with_line(R"(#{author => <<"ada">>, likes => 0, pinned => true})", 2));
  ask(chat, T("like"));
  EXPECT_EQ(ask(chat, T("show")), T(R"(#{author => <<"ada">>, likes => 1, pinned => true})"));
}

TEST(Rows, AreRefusedIfAFieldMayHaveBeenRenamed) {
  TestWorker<Chat> chat(with_line(R"(#{author => <<"ada">>, pinned => true})", 2));
  EXPECT_EQ(text_of(ask(chat, T("{page, 2}"))),
            "the row 1 of lines: pinned: it would be dropped, since the C++ type lacks it");
}

struct UpgradingChat : Chat, UpgradesRows {
  Term upgrade_row(std::int64_t version, std::string_view collection, const Term& old) override {
    return tuple(integer(version), atom(collection), old);
  }
};

TEST(Rows, OfAnOlderVersionAreUpgradedAtEachRead) {
  TestWorker<UpgradingChat> chat(with_line("old", 1));
  EXPECT_EQ(run(chat, "[{put, lines, 2, new}, {range, lines, #{}}]"),
            T("[ok, [{1, {1, lines, old}}, {2, new}]]"));
  EXPECT_EQ(run(chat, "[{get, lines, 1}, {get, lines, 2}]"), T("[{1, lines, old}, new]"));
}

// ---- limits and bad input -----------------------------------------------------------------------

TEST(Rows, BeyondALimitFailOnlyTheirRequest) {
  TestWorker<Chat> chat{AsServer()};
  EXPECT_EQ(text_of(ask(chat, T("{fill, 0, 1, 1048576}"))),
            "the row has 1048588 bytes, and the limit is 1 MiB");
  EXPECT_EQ(text_of(ask(chat, T("{fill, 0, 9, 1000000}"))),
            "the callback changes more than 8 MiB of rows");
  EXPECT_TRUE(chat.saved_rows().empty());

  for (int first = 0; first < 50; first += 5)
    ASSERT_EQ(ask(chat, tuple(atom("fill"), integer(first), integer(5), integer(1'000'000))),
              atom("ok"));
  chat.move();
  EXPECT_EQ(text_of(ask(chat, T("{fill, 50, 1, 1000000}"))),
            "the rows would have 51001428 bytes, and the limit is 48 MiB");

  EXPECT_EQ(ask(chat, T("{fill, 7, 1, 1000000}")), atom("ok"));
  EXPECT_EQ(run(chat, "[{delete, large, 0}]"), T("[ok]"));
  EXPECT_EQ(ask(chat, T("{fill, 50, 1, 1000000}")), atom("ok"));
}

TEST(Rows, NameTheCauseOfABadKeyOrRange) {
  TestWorker<Chat> chat{AsServer()};
  EXPECT_TRUE(text_of(run(chat, "[{put, a, 1.5, x}]")).starts_with("the key of a row is an"));
  EXPECT_TRUE(text_of(run(chat, "[{get, a, 9223372036854775808}]")).starts_with("the key of a"));
  EXPECT_EQ(text_of(run(chat, "[{range, a, #{last => -1}}]")), "rows: the count is negative");

  TestWorker<Chat> plain;
  plain.cast(T(R"({say, <<"ada">>})"));
  EXPECT_EQ(text_of(plain.ended().value()),
            "rows need a server on demand, and in a TestWorker AsServer");
}

// ---- the activation -----------------------------------------------------------------------------

struct GreetingChat : Chat, Activated {
  void activate() override {
    if (std::exchange(state.is_greeted, true)) return;
    say("host");
    durable::tell("lobby", 1, "opened");
  }
};

TEST(Rows, OfActivateAreSavedOnceAndTogetherWithItsState) {
  TestWorker<GreetingChat> chat(with_line("old", 2));
  chat.move();
  EXPECT_EQ(chat.saved(), T("#{lines => 1}"));
  EXPECT_EQ(chat.saved_rows().size(), 1U);
  EXPECT_TRUE(chat.sent().empty());

  EXPECT_EQ(run(chat, "[crash]"), atom("asked"));
  run(chat, "[]");
  EXPECT_EQ(chat.saved(), T("#{is_greeted => true, lines => 2}"));
  EXPECT_EQ(chat.saved_rows().size(), 2U);
  EXPECT_EQ(chat.sent().size(), 1U);
}

TEST(Rows, OfActivateDoNotBringADeletedServerBack) {
  TestWorker<GreetingChat> chat(with_line("old", 2));
  run(chat, "[delete_self]");
  EXPECT_FALSE(chat.saved());
  EXPECT_TRUE(chat.saved_rows().empty());
  EXPECT_EQ(run(chat, "[{range, lines, #{}}]"),
            T(R"([[{1, #{author => <<"host">>, likes => nil}}]])"));
}

struct Index : Actor<Index, Room> {
  Task<> setup() { size_ = (co_await durable::rows("lines")).size(); }
  std::size_t size() const { return size_; }
  void crash() { throw Exit{atom("asked")}; }

  std::size_t size_ = 0;
};
SR_HANDLERS(Index, size, crash);

TEST(Rows, CanBeReadByTheSetupOfEachObject) {
  TestWorker<Index> index(with_line("old", 2));
  EXPECT_EQ(ask(index, atom("size")), integer(1));
  EXPECT_EQ(ask(index, atom("crash")), atom("asked"));
  EXPECT_EQ(ask(index, atom("size")), integer(1));
  index.move();
  EXPECT_EQ(ask(index, atom("size")), integer(1));
}

struct SeededChat : Chat {
  InitResult init(const Term&) override {
    durable::put_row("lines", 0, atom("welcome"));
    return ok();
  }
};

TEST(Rows, OfInitCountOnlyWithoutASavedState) {
  TestWorker<SeededChat> chat{AsServer()};
  EXPECT_TRUE(chat.saved_rows().empty());
  chat.move();
  EXPECT_EQ(run(chat, "[{get, lines, 0}, {delete, lines, 0}]"), T("[welcome, ok]"));

  chat.move();
  EXPECT_EQ(run(chat, "[crash]"), atom("asked"));
  EXPECT_EQ(run(chat, "[{get, lines, 0}, delete_self]"), T("[none]"));
  EXPECT_TRUE(chat.saved_rows().empty());
  EXPECT_EQ(run(chat, "[{get, lines, 0}]"), T("[welcome]"));
}

struct HastyChat : Chat {
  void load_state(const Term&) override { say("host"); }
};

TEST(Rows, CannotBeChangedWhileTheStateIsLoaded) {
  TestWorker<HastyChat> chat(with_line("old", 2));
  EXPECT_TRUE(text_of(chat.ended().value()).starts_with("rows cannot be changed while"));
}

// ---- a plain GenServer --------------------------------------------------------------------------

// Each request adds to the row `sum`, and a negative amount crashes after that.
class Adder : public GenServer {
  InitResult init(const Term&) override {
    checkpoint();
    return ok();
  }
  Reaction handle_cast(const Term& amounts) override {
    for (const Term& amount : amounts.elements()) process().send(self(), amount);
    return noreply();
  }
  Reaction handle_info(const Term& amount) override {
    durable::put_row("seen", amount, atom("true"));
    durable::get_row("sums", "sum", [amount](const std::optional<Term>& sum) {
      durable::put_row("sums", "sum", sum.value_or(integer(0)).to_int64() + amount.to_int64());
      if (amount.to_int64() < 0) throw Exit{atom("negative")};
    });
    if (amount == integer(100)) return stop(atom("normal"));
    return noreply();
  }
};

TEST(Rows, AreReadAsAPartOfTheHandlerOfAGenServer) {
  TestWorker<Adder> adder{AsServer()};
  adder.cast(T("[1, -2, 10, 100, 1000]"));
  const std::vector<SavedRow> expected{{"seen", integer(1), atom("true")},
                                       {"seen", integer(10), atom("true")},
                                       {"seen", integer(100), atom("true")},
                                       {"sums", binary("sum"), integer(111)}};
  EXPECT_EQ(adder.saved_rows(), expected);
  EXPECT_EQ(adder.ended(), atom("normal"));
}

}  // namespace supervisorring::rows_test
