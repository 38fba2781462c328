// Calls whose arguments come as bytes, and states that are saved as bytes, in a running worker.
#include <gtest/gtest.h>

#include "supervisorring/actor.h"
#include "supervisorring/expected.h"
#include "supervisorring/external_format.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"
#include "worker/child/encoded_call.h"

namespace supervisorring {
namespace encoded_test {

struct Cents {
  int value = 0;
};

}  // namespace encoded_test

template <>
struct Codec<encoded_test::Cents> {
  static Term encode(encoded_test::Cents cents) {
    return tuple(atom("cents"), integer(cents.value));
  }
  static std::optional<encoded_test::Cents> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_tagged("cents", 2)) return mismatch.expected("cents", term);
    return encoded_test::Cents{static_cast<int>(term[1].to_int64())};
  }
};

namespace encoded_test {

using test::T;

struct Line {
  Cents price;
  double share = 1;
};
SR_MAP(Line, price, share);
using Lines = std::vector<Line>;

struct Book {
  Lines lines;
  std::optional<Pid> owner;
};
SR_STRUCT_STATE(Book, "Elixir.Book", 3, lines, owner);

struct Shop : Actor<Shop, Book> {
  Expected<Lines> raise(Lines lines, std::optional<int> by) const {
    for (Line& line : lines) line.price.value += by.value_or(1);
    return lines;
  }
  Task<Lines> later(Lines lines) { co_return lines; }
  Lines divide(Lines lines, double by) const {
    for (Line& line : lines) line.share /= by;
    return lines;
  }
  Lines samples() const { return Lines(100); }
  std::size_t count(const Term& list) const { return list.size(); }

  std::size_t add(Lines lines, double share) {
    for (const Line& line : lines) state.lines.push_back({line.price, 1 / share});
    return state.lines.size();
  }
  void own(Pid owner) { state.owner = std::move(owner); }
};
SR_HANDLERS(Shop, raise, later, divide, samples, count, add, own);

const Term kLines = as_term(Lines(100));

Term encoded(const Term& request) {
  if (request.is_atom()) return tuple(atom("$encoded_call"), request, binary(""));

  const Term arguments = Term::tuple({request.elements().begin() + 1, request.elements().end()});
  return tuple(atom("$encoded_call"), request[0], binary(external_form(arguments)));
}

TEST(AnEncodedCall, GetsTheBytesOfThePlainReply) {
  TestWorker<Shop> child, server{AsServer()};
  for (const Term& request :
       {tuple(atom("raise"), kLines), tuple(atom("later"), kLines),
        tuple(atom("raise"), kLines, integer(5)), T("samples"), T("{samples}")})
    for (TestWorker<Shop>* const shop : {&child, &server}) {
      const Term plain = shop->call(request).value();
      EXPECT_EQ(shop->call(encoded(request)),
                tuple(atom("$encoded_reply"), binary(external_form(plain))));
    }
}

TEST(AnEncodedCall, HasTheErrorsOfAPlainOne) {
  TestWorker<Shop> shop{AsServer()};
  for (const Term& request :
       {T("{raise, [#{price => 1, share => 1}]}"), T("{raise, [#{share => 1.0}]}"),
        T("{raise, [], 1, 2}"), T("{divide, []}"), T("{unknown, []}"), T("raise"), T("unknown")}) {
    const Term reply = shop.call(request).value();
    EXPECT_TRUE(reply.is_tagged("error", 2));
    EXPECT_EQ(shop.call(encoded(request)), reply);
  }

  const Term infinite = tuple(atom("divide"), kLines, integer(0));
  EXPECT_FALSE(shop.call(infinite));
  EXPECT_FALSE(shop.call(encoded(infinite)));
  const auto failures = shop.failed();
  EXPECT_EQ(failures.at(1).message, failures.at(0).message);
}

TEST(AnEncodedCall, IsRefusedIfItsBytesAreDamaged) {
  TestWorker<Shop> child, server{AsServer()};
  for (TestWorker<Shop>* const shop : {&child, &server}) {
    for (const char* bytes : {"j", "\x83", "\x83j", "\x83h\x01l", "\x83h\x01jj"})
      EXPECT_EQ(shop->call(tuple(atom("$encoded_call"), atom("raise"), binary(bytes))),
                encoded_call::refusal());
    EXPECT_EQ(shop->call(encoded(tuple(atom("count"), kLines))), integer(100));
  }
}

struct Audited : Shop {
  CallReaction handle_call(const Term& request, const From&) override { return reply(request); }
};

TEST(AnEncodedCall, ReachesHandleCallAsATerm) {
  for (const Term& request : {tuple(atom("raise"), kLines), T("samples"), T("{samples}")})
    EXPECT_EQ(TestWorker<Audited>().call(encoded(request)), request);
}

TEST(AnEncodedCall, IsPassedOnAsItsCallerHasMadeIt) {
  const auto in_envelope = [](const Term& inner) {
    return tuple(atom("$request"), atom("key"), integer(1), integer(2), Term(), inner);
  };
  const Term request = tuple(atom("raise"), kLines);
  EXPECT_EQ(encoded_call::plain_request(in_envelope(in_envelope(encoded(request)))),
            in_envelope(in_envelope(request)));
}

// A checkpoint has the version among the keys, and a server's record has it beside the state.
TEST(AStateInBytes, HasTheBytesOfItsTerm) {
  Shop shop;
  shop.add(Lines(3), 2);
  const Term saved = shop.save_state().value();
  const auto bytes = [&](detail::WithVersion version) {
    detail::TermWriter out;
    EXPECT_EQ(static_cast<ActorBase&>(shop).state_to_bytes(out, version), 3);
    return out.take();
  };

  EXPECT_EQ(bytes(detail::WithVersion::yes), external_form(saved));
  std::vector<Term::Pair> fields(saved.pairs().begin(), saved.pairs().end());
  std::erase(fields, Term::Pair(atom("__version__"), integer(3)));
  EXPECT_EQ(bytes(detail::WithVersion::no), external_form(Term::map(fields)));
}

TEST(AStateInBytes, KeepsTheFieldsOfALaterRelease) {
  Shop shop;
  shop.load_state(T("#{'__struct__' => 'Elixir.Book', lines => [], owner => nil, later => 1}"));
  detail::TermWriter out;
  EXPECT_FALSE(static_cast<ActorBase&>(shop).state_to_bytes(out, detail::WithVersion::no));
  EXPECT_EQ(shop.save_state().value().at("later"), integer(1));
}

TEST(AStateInBytes, IsRolledBackAndMovesAsATermDoes) {
  TestWorker<Shop> shop{AsServer()};
  EXPECT_EQ(shop.call(tuple(atom("add"), kLines, integer(2))), integer(100));

  EXPECT_FALSE(shop.call(tuple(atom("add"), kLines, integer(0))));
  EXPECT_TRUE(shop.failed().at(0).message[1].bytes().starts_with("lines.share: "));
  EXPECT_EQ(shop.call(tuple(atom("add"), kLines, integer(4))), integer(200));

  shop.move();
  EXPECT_EQ(shop.call(tuple(atom("add"), Term(), integer(1))), integer(200));
}

TEST(AStateInBytes, ShowsItsPidsForTheWarning) {
  const Term pid = Term::pid(atom("a@b"), 1, 0, 1);
  Shop shop;
  shop.own(Pid(pid));
  detail::TermWriter out;
  EXPECT_TRUE(static_cast<ActorBase&>(shop).state_to_bytes(out, detail::WithVersion::no));
  EXPECT_EQ(out.other_terms(), list({pid}));
}

}  // namespace encoded_test
}  // namespace supervisorring
