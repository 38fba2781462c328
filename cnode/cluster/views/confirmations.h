// Confirmations: the last view that each member has said it has installed.
#pragma once

#include <algorithm>
#include <map>

#include "cluster/views/view.h"

namespace supervisorring {

enum class OnDisk : bool { no, yes };

// Tells whether these disks are enough to remember the view, or its number.
bool are_enough_disks(const NodeSet& disks, const View&);

class Confirmations {
 public:
  void note(const Term& node, ViewNumber number, OnDisk on_disk) {
    last_[node] = {number, on_disk};
  }
  // A confirmation may overtake its view, so those of later views stay.
  void forget_before(ViewNumber number) {
    std::erase_if(last_, [number](const auto& each) { return each.second.number < number; });
  }

  // Tells whether every member has stopped acting on the view before.
  bool are_complete(const View& view) const {
    return last_.size() >= view.members.size() &&
           confirmers(view, OnDisk::no).size() == view.members.size();
  }
  bool are_durable(const View& view) const {
    return are_enough_disks(confirmers(view, OnDisk::yes), view);
  }
  std::ptrdiff_t count_from(ViewNumber number) const {
    return std::ranges::count_if(
        last_, [number](const auto& each) { return each.second.number >= number; });
  }

 private:
  struct Confirmation {
    ViewNumber number;
    OnDisk on_disk;
  };

  NodeSet confirmers(const View& view, OnDisk at_least) const {
    NodeSet nodes;
    for (const auto& [node, last] : last_)
      if (last.number == view.number && last.on_disk >= at_least && view.find(node) != nullptr)
        nodes.insert(nodes.end(), node);
    return nodes;
  }

  std::map<Term, Confirmation, Precedes> last_;
};

}  // namespace supervisorring
