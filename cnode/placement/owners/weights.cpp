#include "placement/owners/weights.h"

#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"

namespace supervisorring {

namespace {

const Term kWeightsKey = atom("weights");

bool is_weight(const Term& value) {
  const auto number = value.as_int64();
  return number && *number >= 1 && *number <= kMaxWeight;
}

Result<std::vector<MemberWord>> read_weights(const Term& said) {
  return read_words(said, is_weight, "weights as a list of {Node, Number, 1..16}");
}

}  // namespace

// What a predecessor of this program has heard: until members say it again, children stay.
void Weights::started() {
  const Term* const kept = settings_.host->kept(kWeightsKey);
  if (kept == nullptr) return;
  if (const auto words = read_weights(*kept)) words_.resume(*words);
}

std::optional<Term::Pair> Weights::entry() const {
  auto words = words_.words();
  if (words.empty()) return std::nullopt;
  return Term::Pair{kWeightsKey, to_term(words)};
}

Result<bool> Weights::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  const Term* const said = entries.find("weights");
  const auto words = said ? read_weights(*said) : std::vector<MemberWord>{};
  if (words_.heard(node, words ? *words : std::vector<MemberWord>{}))
    context.send(kPeerName, atom("$announce"));
  if (any()) settings_.host->keep(kWeightsKey, to_term(words_.words()));
  return words ? Result<bool>(true) : Error{words.error()};
}

void Weights::refresh(ProcessContext& context, const std::vector<MemberFacts>& up) {
  std::vector<Term> now;
  for (const MemberFacts& each : up)
    if (any() && !each.is_ours) now.push_back(each.node);
  if (now == against_) return;
  against_ = std::move(now);
  if (against_.empty())
    context.log(LogLevel::notice, "children are placed according to the members' weights");
  else
    context.log(LogLevel::warning, "weights do not count while " + names(against_) +
                                       " is up, which does not know them");
}

}  // namespace supervisorring
