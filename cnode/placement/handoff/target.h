// Target: the half of a handoff that the child's next holder runs, for the children of one
// supervisor. source.h has the other half.
//
// Offers wait until the caller has taken them and has answered each with refuse(), accept() or
// merge(). An accepted one passes through the phases preparing, prepared, adopting and opening.
//
// Invariants:
//   - A candidate is outside the supervisor's table. It serves no request by id, is not restarted,
//     and counts toward no restart intensity.
//   - This member is the holder from the moment it answers `taken`, and gives the same answer when
//     the commit is repeated.
//   - Requests wait until `open`, so that they stay behind those that the source has held.
//
// In a merge, an instance's history includes its earlier handoffs, and begins anew at a crash of
// the child or its port program. A C++ class merges by conflict() only between two C nodes.
//
// If both sides have saved, both checkpoints are kept until the survivor saves again. Without a
// conflict function, that of the dropped state is removed. The checkpoint of a child that has
// crashed before the merge is restored into a temporary instance for the conflict function, which
// may therefore see a state twice.
//
// That restore fails if the child registers a local name, since both instances need it. So does the
// handoff to a fresh instance that gives a survivor the highest epoch. A child with a checkpoint
// then restarts from it by itself.
#pragma once

#include <deque>
#include <ranges>
#include <string>
#include <vector>

#include "otp/util/ordered_table.h"
#include "placement/handoff/protocol.h"
#include "storage/interface/saved_states.h"

namespace supervisorring::handoff {

class Target {
 public:
  struct Offered {
    Term source, id;
    Number number;
    Offer offer;
  };
  // A handoff is over here. `arrived`: this member holds the child.
  struct Arrival {
    Term id, source;
    bool arrived;
    bool gives_way = false;  // The instance here has lost a merge. It is paused, and has to end.
    std::optional<std::string> start_error = {};  // of its candidate
  };

  explicit Target(Effects& effects) : effects_(effects) {}

  void set_saved_states(const SavedStates* saved) { saved_ = saved; }

  // ---- inputs --------------------------------------------------------------------------------
  // For the steps Offer, Piece, Open and Abort.
  void received(const Term& node, const Message&);
  // `objection`: why this member cannot take the child now, or []. `pid`: of its instance here.
  void commit(const Term& node, const Message&, const Term& objection, const Term& pid);
  void done(const Ticket&, const Done&);

  std::deque<Offered> take_offers();
  void refuse(const Offered&, Term why);
  // REQUIRES of both: the child has no handoff here.
  void accept(const Offered&);
  void merge(const Offered&, const Term& pid);

  // Messages to or from the node may have been lost.
  void interrupted(const Term& node);
  // No `open` is to be expected of the node, or of any if it is [].
  void open_all(const Term& node = Term());
  void abandon_all(const Term& why);

  // ---- outputs -------------------------------------------------------------------------------
  std::vector<Arrival> take_arrivals();

  std::size_t size() const { return handoffs_.size(); }
  auto ids() const { return std::views::keys(handoffs_); }
  bool contains(const Term& id) const { return handoffs_.contains(id); }
  bool adopts_any() const;
  std::vector<Term> sources() const;
  std::string doing(const Term& id) const;  // for people; empty if there is no handoff

  // REQUIRES of these: contains(id).
  const Term& source(const Term& id) const { return handoffs_.at(id).source; }
  bool merges(const Term& id) const { return handoffs_.at(id).merges; }
  // Tells whether the source is still the one to serve the child.
  bool awaits_commit(const Term& id) const { return handoffs_.at(id).phase < Phase::adopting; }

 private:
  // A source may repeat the commit of a merge, which has no pid to recognize it by.
  static constexpr std::size_t kMaxRemembered = 1'024;

  enum class Phase : std::uint8_t { preparing, prepared, adopting, opening };
  struct Handoff {
    Term source;
    Number number;
    bool merges;
    Phase phase = Phase::preparing;
    Term pid = {};
    bool may_open = false;      // Open has come while the child was being adopted
    bool is_outranked = false;  // as the commit says
    std::size_t received = 0;   // the bytes of a state in pieces
    bool has_all_pieces = false;
  };

  Handoff* find(const Term& node, const Term& id, Number);
  void add_piece(const Term& id, Handoff&, const Piece&);
  void open(const Term& id, Handoff&);
  void abort(Term id, const Term& why);
  void give_way(const Term& id);
  void command(const Term& id, const Handoff&, Verb);
  void send(const Term& node, const Term& id, Number, Step);

  Effects& effects_;
  const SavedStates* saved_ = &no_saved_states();
  std::deque<Offered> offers_;
  OrderedTable<Term, Handoff> handoffs_;        // by child id
  std::deque<std::pair<Number, Taken>> taken_;  // the latest commits, and their answers
  std::vector<Arrival> arrivals_;
};

}  // namespace supervisorring::handoff
