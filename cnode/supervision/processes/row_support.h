// RowSupport: tells whether servers may save rows, which a member of release 0.6 could not load.
//
// A member announces that it knows rows by `rows => true` in its hello.
#pragma once

#include <optional>
#include <string>
#include <unordered_set>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"

namespace supervisorring {

class RowSupport final : public PeerTopic {
 public:
  explicit RowSupport(const RingView& ring) : ring_(ring) {}

  // Returns why no row may be saved now, if that is so.
  std::optional<std::string> refusal() const {
    for (const Term& node : lacking_)
      if (ring_.is_up(node))
        return "rows need release 0.7 on all members, and " + to_text(node) +
               " runs an older one: upgrade it first";
    return std::nullopt;
  }

  std::optional<Term::Pair> entry() const override {
    return Term::Pair{atom(kEntry), atom("true")};
  }
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override {
    if (entries.find(kEntry) == nullptr) lacking_.insert(node);
    else lacking_.erase(node);
    return true;
  }
  void gone(ProcessContext&, const Term& node) override { lacking_.erase(node); }

 private:
  static constexpr const char* kEntry = "rows";

  const RingView& ring_;
  std::unordered_set<Term> lacking_;
};

}  // namespace supervisorring
