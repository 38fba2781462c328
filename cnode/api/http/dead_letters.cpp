#include "api/http/dead_letters.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "api/http/json.h"
#include "otp/term/failure_summary.h"
#include "otp/term/reason_text.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShownDeadLetters = 20;

Term shown_dead_letter(const Term& entry) {
  const Term* const timer = entry.find("name");
  const std::string source =
      timer != nullptr ? "timer " + to_text(*timer, 300) : "from " + to_text(entry.at("from"), 300);
  std::string reason = text_of(entry.at("reason"));
  if (is_exit_text(reason)) reason = "...";
  return Term::map({{atom("id"), binary(to_text(entry.at("id"), 2'000))},
                    // It is text, since JSON numbers have only 53 bits.
                    {atom("number"), binary(to_text(entry.at("number")))},
                    {atom("at"), entry.at("at")},
                    {atom("source"), binary(redacted(source, Disclosure::all_but_structs))},
                    {atom("message"), entry.at("message")},
                    {atom("summary"), binary(short_reason(reason))},
                    {atom("reason"), binary(reason)}});
}

// Each step asks for a page of ids, or for the entries of one id.
struct DeadLetterSearch {
  Term supervisor;
  Term cursor = atom("start");
  std::vector<Term> ids = {}, letters = {};
  std::size_t listed_ids = 0;

  Question next() const {
    const bool has_id = listed_ids < ids.size();
    if (letters.size() == kShownDeadLetters || (!has_id && cursor.is_atom("done")))
      return respond({200, "application/json", json_text(Term::list(letters))});
    const Term request =
        has_id ? tuple(atom("list_redacted"), ids[listed_ids]) : tuple(atom("dead"), cursor);
    return {{{"store", {tuple(atom("messages"), supervisor, request)}}},
            {},
            [search = *this, has_id](const std::vector<Term>& answers) mutable {
              return has_id ? search.take_entries(answers[0]) : search.take_ids(answers[0]);
            }};
  }

  Question take_ids(const Term& page) {
    if (!page.is_tagged("ok", 3))
      return respond(
          {404, "text/plain; charset=utf-8", text_of(page.is_tuple(2) ? page[1] : page) + "\n"});
    for (const Term& id : page[1].elements())
      if (ids.size() < kShownDeadLetters && std::ranges::count(ids, id) == 0) ids.push_back(id);
    cursor = ids.size() < kShownDeadLetters ? page[2] : atom("done");
    return next();
  }

  // A damaged record does not hide the letters of the others.
  Question take_entries(const Term& answer) {
    ++listed_ids;
    if (answer.is_tagged("ok", 2))
      for (const Term& entry : answer[1].elements())
        if (entry.at("kind").is_atom("dead") && letters.size() < kShownDeadLetters)
          letters.push_back(shown_dead_letter(entry));
    return next();
  }

  static Question respond(const HttpAnswer& answer) {
    return {{}, [answer](const auto&) { return answer; }};
  }
};

}  // namespace

Question ask_for_dead_letters(const Term& supervisor) {
  return DeadLetterSearch{supervisor}.next();
}

}  // namespace supervisorring
