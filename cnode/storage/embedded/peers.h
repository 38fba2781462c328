// What a replica knows of the other members, and the messages that it has for them.
#pragma once

#include <deque>
#include <map>

#include "storage/embedded/arrivals.h"
#include "storage/embedded/limits.h"
#include "storage/embedded/messages.h"
#include "storage/embedded/row_loans.h"
#include "supervisorring/time.h"

namespace supervisorring::store {

using Member = std::string;  // a node's name

// The members on which a write depends.
struct Group {
  ViewId view = ViewId::none;
  std::vector<Member> others;  // the other members of the view
  // A write also commits on the disks of a majority of each of these sets. Empty: it does not.
  std::vector<std::vector<Member>> voters;
  std::size_t sync_disks = 0;  // with `sync`, a write waits for so many disks
  bool has_absentees = false;  // a member of the ring is not connected
  // The voters in the view. A write is on disk only when `voter_disks` of them have synced it.
  std::vector<Member> present_voters;
  std::size_t voter_disks = 0;

  bool operator==(const Group&) const = default;
};

// What is known of the writes in a file that has been set aside.
struct LostWrites {
  Epoch epoch = Epoch::none;  // The last view of its member began with it.
  std::int64_t changes = 0;   // The file had at least so many.

  // A replica that was active in a later view has all that has committed.
  bool are_in(const Status& other) const {
    return other.fence.epoch > epoch ||
           (other.fence.epoch == epoch && other.clock.changes() >= changes);
  }
};

// A member that is connected. All of it is forgotten when that member reconnects or restarts.
struct Peer {
  std::optional<Status> status;  // the last one. Until the first, other messages are ignored
  ViewId view = ViewId::none;
  Clock clock;  // all that it is known to have

  // For Outbox.
  struct InFlight {
    Round round;
    Sequence last;
    std::size_t bytes;
  };
  Round sent = 0, confirmed = 0;
  std::deque<InFlight> in_flight;
  std::size_t bytes_in_flight = 0;
  bool is_spare = false;
  Sequence told = 0;    // it has heard of own changes up to this one
  Sequence synced = 0;  // and has these on its disk

  // For Replica: its changes that cannot be applied yet.
  std::deque<Change> inbox;
  std::size_t inbox_bytes = 0;
  std::optional<Fetch> unanswered;  // Its page could not be read.
  Round received = 0;
  Ack last_ack;
  std::optional<Instant> ack_by;  // Until then, the next Ack waits for the disk.
  Arrivals arrivals;
  RowLoans loans;

  // For CatchUp.
  struct Request {
    std::int64_t id;
    Instant sent_at;
    Instant silent_since = sent_at;  // The rows of its page count as answers.
  };
  Clock at_first;  // what it had when it was first heard, as far as that is not synced here
  Clock ahead;     // the entries of `clock` that are not covered here
  Clock overdue, had_of_overdue;
  std::optional<Instant> fetch_at;
  std::optional<Request> request;
  DeltaCursor delta;
  std::optional<Clock> behind_horizon;  // The source had this clock when it was so in this delta.
  std::size_t left = 0, growth = 1;
  Duration quickest_page = kPageIsLost;  // of this snapshot
  bool has_more_pages = false;

  void drop_first_change() {
    inbox_bytes -= inbox.front().size();
    inbox.pop_front();
  }
  Writer writer() const { return status ? status->writer : Writer::none; }
  bool is_whole() const { return status && status->copy_state == CopyState::whole; }
  void has(const auto& dot_or_clock) {
    clock.raise(dot_or_clock);
    ahead.raise(dot_or_clock);
  }
};

struct Send {
  Member to;
  std::shared_ptr<const Message> message;  // several sends may share it
};

struct Peers {
  std::map<Member, Peer, std::less<>> all;
  std::vector<Send> sends;

  const Peer* heard(std::string_view member) const {
    const auto found = all.find(member);
    return found != all.end() && found->second.status ? &found->second : nullptr;
  }
  bool bring_copy_of(const Key& key) const {
    return std::ranges::any_of(
        all, [&](const auto& each) { return each.second.arrivals.has_copy_of(key); });
  }
  void send(const Member& to, Message message) {
    sends.push_back({to, std::make_shared<const Message>(std::move(message))});
  }
};

}  // namespace supervisorring::store
