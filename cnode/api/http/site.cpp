#include "api/http/site.h"

#include <charconv>

#include "api/admin/resolve_id.h"
#include "api/health/health.h"
#include "api/http/dead_letters.h"
#include "api/http/json.h"
#include "api/http/page.h"
#include "cluster/member/supervisor_definition.h"
#include "otp/term/failure_summary.h"

namespace supervisorring {
namespace {

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr const char* kJson = "application/json";
constexpr const char* kPaths =
    "there are /, /health/live, /health/ready, /metrics, /status, /state, /child, /children, "
    "/dead_letters and /plan\n";

std::string decode(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const char* const digits = text.data() + i + 1;
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2)
      out += static_cast<char>(byte), i += 2;
    else out += text[i] == '+' ? ' ' : text[i];
  }
  return out;
}

// Of the part behind `?`; empty: it is not there.
std::string parameter(std::string_view target, std::string_view name) {
  auto at = target.find('?');
  while (at != std::string_view::npos) {
    target.remove_prefix(at + 1);
    at = target.find('&');
    const std::string_view pair = target.substr(0, at);
    if (pair.starts_with(name) && pair.substr(name.size()).starts_with('='))
      return decode(pair.substr(name.size() + 1));
  }
  return {};
}

// An atom, quoted or not.
Result<Term> name_parameter(std::string_view target, std::string_view name) {
  const std::string text = parameter(target, name);
  const auto parsed = parse_name(text);
  return parsed ? parsed : parse_term("'" + text + "'");
}

Question refuse(unsigned status, const std::string& why) {
  return {{}, [=](const auto&) { return HttpAnswer{status, kText, why}; }};
}

// The functions of the API return whole reasons, but the HTTP port has no authentication.
Term with_reasons_summarized(const Term& term) {
  if (term.is_binary()) return binary(without_exit_text(term.bytes()));
  if (term.is_proper_list() || term.is_tuple()) {
    std::vector<Term> items;
    for (const Term& item : term.elements()) items.push_back(with_reasons_summarized(item));
    return term.is_tuple() ? Term::tuple(std::move(items)) : Term::list(std::move(items));
  }
  if (!term.is_map()) return term;

  const Term* const state = term.find("state");
  const auto summary =
      state != nullptr && state->is_atom("quarantined") ? own_failure_summary : failure_summary;
  std::vector<Term::Pair> pairs(term.pairs().begin(), term.pairs().end());
  std::erase_if(pairs, [](const Term::Pair& pair) { return pair.first.is_atom("whole_reason"); });
  for (auto& [key, value] : pairs) {
    if (key.is_atom("reason") && !value.is_atom()) value = binary(summary(value));
    if (!key.is_atom("id")) value = with_reasons_summarized(value);
  }
  return Term::map(std::move(pairs));
}

// The dashboard takes no reason from a status, but it shows the log.
Term with_log_summarized(const Term& overview) {
  std::vector<Term::Pair> pairs(overview.pairs().begin(), overview.pairs().end());
  for (auto& [key, value] : pairs)
    if (key.is_atom("log")) value = with_reasons_summarized(value);
  return Term::map(std::move(pairs));
}

HttpAnswer json_or_error(const Term& answer, const Term& shown) {
  if (answer.is_tagged("error", 2)) return {404, kText, text_of(answer[1]) + "\n"};
  return {200, kJson, json_text(shown)};
}

// Asking other members about a child that does not exist would leave its atoms on their BEAMs.
Question child(const Term& sup, const Term& id, bool may_exist) {
  std::vector<NodeCall> calls{{"explain", {sup, id}}};
  if (may_exist) calls.push_back({"whereis", {sup, id}});
  return {calls, [may_exist](const std::vector<Term>& answers) {
            const Term node = answers.back().is_pid() ? answers.back().node() : atom("undefined");
            return json_or_error(answers[0],
                                 Term::map({{atom("child"), with_reasons_summarized(answers[0])},
                                            {atom("node"), node},
                                            {atom("unknown"), Term::boolean(!may_exist)}}));
          }};
}

Question child(std::string_view target) {
  if (parameter(target, "sup").empty()) return refuse(400, "sup: the parameter is missing\n");
  const auto sup = name_parameter(target, "sup");
  if (!sup) return refuse(400, "sup: " + sup.error() + "\n");
  const std::string text = parameter(target, "id");
  return {{{"find_id", {*sup, Term::binary(text)}}},
          {},
          [sup = *sup, text](const std::vector<Term>& answers) {
            const Term id = id_or_error(answers[0], text);
            if (!id.is_tagged("ok", 2)) return refuse(400, "id: " + text_of(id[1]) + "\n");
            const Term& presence = answers[0][0];
            return child(sup, id[1], !presence.is_atom("unknown") && !presence.is_atom("absent"));
          }};
}

}  // namespace

std::string json_text(const Term& term) { return text_of(to_json(term), 2); }

std::string why_not_ready(const Term& status) {
  const Health health = assess_health(status);
  return health.verdict() == HealthLevel::not_serving ? health.problems[0].detail : "";
}

Question read_get(std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  const auto of_status = [](HttpAnswer (*answer)(const Term&)) {
    return Question{{{"status", {}}}, [=](const auto& answers) { return answer(answers[0]); }};
  };
  if (path == "/health/live")
    return of_status([](const Term&) { return HttpAnswer{200, kText, "the node answers\n"}; });
  if (path == "/health/ready")
    return of_status([](const Term& status) {
      const std::string why = why_not_ready(status);
      return HttpAnswer{why.empty() ? 200u : 503u, kText, (why.empty() ? "ready" : why) + "\n"};
    });
  if (path == "/metrics")
    return of_status([](const Term& status) {
      return HttpAnswer{200, "text/plain; version=0.0.4", metrics_text(status)};
    });
  if (path == "/status")
    return of_status([](const Term& status) {
      return HttpAnswer{200, kJson, json_text(with_reasons_summarized(status))};
    });
  if (path == "/")
    return {{}, [](const auto&) {
              return HttpAnswer{200, "text/html; charset=utf-8", std::string(page_text())};
            }};
  if (path == "/state")
    return {{{"overview", {}}}, [](const auto& answers) {
              return HttpAnswer{200, kJson, state_text(with_log_summarized(answers[0]))};
            }};
  if (path == "/child") return child(target);
  if (path == "/children")
    return {{{"find_children", {Term::binary(parameter(target, "text"))}}},
            [](const auto& answers) {
              return HttpAnswer{200, kJson, children_text(answers[0])};
            }};
  if (path == "/dead_letters") {
    const auto sup = name_parameter(target, "sup");
    return sup ? ask_for_dead_letters(*sup) : refuse(400, "sup: " + sup.error() + "\n");
  }
  if (path == "/plan") {
    const auto node = name_parameter(target, "without");
    if (!node) return refuse(400, "without: " + node.error() + "\n");
    return {{{"plan", {list({tuple(atom("without"), *node)})}}},
            [](const auto& answers) { return json_or_error(answers[0], answers[0]); }};
  }
  return refuse(404, kPaths);
}

}  // namespace supervisorring
