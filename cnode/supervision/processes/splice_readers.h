// SpliceReaders: which members have announced that they read spliced states.
//
// A member that is down counts as it did last. One that this member has never heard may be older.
#pragma once

#include <algorithm>
#include <optional>
#include <unordered_set>

#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"

namespace supervisorring {

class SpliceReaders final : public PeerTopic {
 public:
  explicit SpliceReaders(const Peers& peers) : peers_(peers) {}

  bool are_all_members() const {
    return std::ranges::all_of(peers_.ring.nodes(), [this](const Term& node) {
      return node == peers_.ring.self() || readers_.contains(node);
    });
  }

  std::optional<Term::Pair> entry() const override { return Term::Pair{atom(kEntry), integer(1)}; }
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override {
    if (entries.find(kEntry) != nullptr) readers_.insert(node);
    else readers_.erase(node);
    return true;
  }
  void ring_changed(ProcessContext&) override {
    std::erase_if(readers_, [this](const Term& node) {
      return peers_.find(node) == nullptr && std::ranges::count(peers_.ring.nodes(), node) == 0;
    });
  }

 private:
  static constexpr const char* kEntry = "with_splices";

  const Peers& peers_;
  std::unordered_set<Term> readers_;
};

}  // namespace supervisorring
