// What the HTTP server answers: the operator's page, health probes, metrics, and the node's status
// as JSON.
//
// Nothing here asks the node: read_get() says what is to be asked, and what the answer is then.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "otp/util/shared_function.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct HttpAnswer {
  unsigned status;
  std::string type;  // of the content
  std::string text;
};

// Why no load is to be sent to the node; empty: it is ready.
std::string why_not_ready(const Term& status);
// In Prometheus' format for text.
std::string metrics_text(const Term& status);
std::string json_text(const Term& term);

// A function of the module supervisorring.
struct NodeCall {
  const char* function;
  std::vector<Term> arguments;
};
struct Question {
  std::vector<NodeCall> calls;  // one after the other
  // `answers`: one for each call; {error, Reason} for a call that has failed
  SharedFunction<HttpAnswer(const std::vector<Term>& answers)> answer;
  // In place of `answer`, where the next calls depend on the answers.
  SharedFunction<Question(const std::vector<Term>& answers)> next = {};
};
// `target`: as in the request's first line.
Question read_get(std::string_view target);

}  // namespace supervisorring
