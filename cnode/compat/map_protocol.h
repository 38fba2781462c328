// MapProtocol: lets the embedded store share its records with members of 38723a3 and 6ea0628. It
// translates between the store's messages and those of their replicated map (replica/message.h).
//
// They forget old writers in rounds, to which all members have to agree. This member never agrees,
// and tells each of them its own rounds, so that neither side seems to have missed one.
//
// map_protocol.cpp has the translation and the fetching, and map_protocol_serving.cpp what they
// fetch from here. It is sans-IO.
#pragma once

#include "compat/map_entries.h"
#include "store/embedded/replica.h"

namespace supervisorring::compat {

class MapProtocol {
 public:
  struct Send {
    store::Member to;
    Term message;
  };

  // `syncs`: their writes wait for this member's disk.
  MapProtocol(store::Replica& replica, bool syncs) : replica_(replica), syncs_(syncs) {}

  // Call these before those of the replica.
  void connected(const store::Member&);
  void disconnected(const store::Member&);
  bool is_spoken_by(const store::Member& member) const { return peers_.contains(member); }
  bool is_in_use() const { return !peers_.empty(); }

  // REQUIRES: is_spoken_by(member).
  void send(const store::Member&, const store::Message&);
  Result<bool> received(const store::Member&, const Term& message, Instant now);
  // Goes on with the transfers. Call it on each tick, and soon while has_work().
  void work(Instant now);
  bool has_work() const;
  std::vector<Send> take_sends() { return std::exchange(sends_, {}); }

 private:
  // Their whole map arrives in no order and without tombstones. So its entries are merged as they
  // come, and their dots are then presented as a snapshot, which removes what they have deleted.
  struct Incoming {
    std::int64_t number = 0;
    std::map<store::Key, std::vector<store::Dot>> dots;
    std::optional<store::Clock> final_clock;
  };
  struct Outgoing {
    std::int64_t number = 0;
    store::Clock known;  // to them
    store::Clock base;   // of the snapshot
    store::Fetch next;
    bool is_due = true;
  };
  struct Peer {
    store::Member name;
    std::optional<replica::Standing> standing;
    store::Clock clock;
    store::Sequence synced = 0;
    std::deque<std::pair<store::Sequence, store::Round>> unconfirmed;
    store::Round confirmed = 0;
    std::optional<store::Fetch> fetch;  // that the replica waits for
    std::optional<Incoming> incoming;
    std::optional<Outgoing> outgoing;
    std::optional<store::Clock> put_off_at;

    bool presents() const { return fetch && incoming && incoming->final_clock; }
  };

  void tell(const Peer&, const replica::Message&);
  void ask_for_clock(const Peer&);
  replica::Standing standing_for(const Peer&) const;
  std::int64_t life() const { return to_map(replica_.next_dot()).life; }
  void hear(Peer&, const replica::Standing&, Instant now);
  void fetch(Peer&, const store::Fetch&);
  void give_page(Peer&, store::Page, Instant now);
  void present_snapshot(Peer&, Instant now);

  void handle(Peer&, const replica::Digest&, Instant now);
  void handle(Peer&, const replica::SayClock&, Instant now);
  void handle(Peer&, const replica::Changes&, Instant now);
  void handle(Peer&, const replica::Got&, Instant now);
  void handle(Peer&, const replica::Missed&, Instant now);
  void handle(Peer&, const replica::Part&, Instant now);
  void handle(Peer&, const replica::Want&, Instant now);
  void handle(Peer&, const replica::More&, Instant now);
  void handle(Peer&, const replica::Ask&, Instant) {}
  void handle(Peer&, const replica::Yes&, Instant) {}

  void remember(store::Change);
  std::optional<std::vector<replica::Change>> missed_by(const store::Clock&) const;
  void send_part(Peer&, Instant now);
  std::optional<replica::Entry> entry_of(const store::Record&, const store::Clock& known,
                                         Instant now);

  store::Replica& replica_;
  const bool syncs_;
  std::map<store::Member, Peer> peers_;
  std::deque<store::Change> recent_;
  std::size_t recent_bytes_ = 0;
  std::int64_t transfers_ = 0;
  std::vector<Send> sends_;
};

}  // namespace supervisorring::compat
