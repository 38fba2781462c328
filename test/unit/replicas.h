// Replicas of the embedded store on a simulated network, in virtual time. Every message is encoded.
#pragma once

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "otp/util/shared_function.h"
#include "storage/embedded/memory_disk.h"
#include "storage/embedded/replica.h"

namespace supervisorring::store::test {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct SlowDisk : MemoryDisk {
  std::deque<Transaction> under_way;
  bool hangs = false, fails = false;
  Duration takes{}, spent{};
  std::size_t side_rows_read = 0;

  bool is_durable() const override { return true; }
  void write(Transaction transaction) override { under_way.push_back(std::move(transaction)); }
  void side_rows_from(const SideRowId& id, const Visit<StoredSideRow>& visit) override {
    MemoryDisk::side_rows_from(id, [&](StoredSideRow&& row) {
      ++side_rows_read;
      return visit(std::move(row));
    });
  }
  std::vector<StoredSideRow> side_rows() {
    std::vector<StoredSideRow> all;
    MemoryDisk::side_rows_from({}, [&](StoredSideRow&& row) {
      all.push_back(std::move(row));
      return true;
    });
    return all;
  }
  void damage(const Key& key, const SharedFunction<void(Row&)>& change) {
    Row found;
    rows_from(key, [&](Row&& row) {
      found = std::move(row);
      return false;
    });
    found.body = body(found.position);
    change(found);
    MemoryDisk::write({{found}, {}, header()});
  }
};

class Replicas {
 public:
  struct Node {
    SlowDisk disk;
    std::unique_ptr<Replica> replica;
    bool hangs = false;
    std::size_t records_received = 0, bytes_received = 0;
  };
  using Link = std::pair<Member, Member>;

  Limits limits{.page_bytes = 4'000, .page_records = 8, .segment_length = 4, .cache_bytes = 4'000};
  std::map<Member, Node> nodes;
  std::map<Link, std::deque<std::string>> links;
  std::set<Link> stalled;
  std::size_t sync_disks = 0;
  Instant now{};

  Replica& at(const Member& name) { return *nodes.at(name).replica; }

  // A member that runs is killed first, and loses what its disk has not written.
  void start(const Member& name) {
    kill(name);
    nodes[name].replica =
        std::make_unique<Replica>(name, Writer{++writers_}, nodes[name].disk, limits);
  }
  void kill(const Member& name) {
    for (const auto& [other, node] : nodes) disconnect(name, other);
    nodes[name].replica.reset();
    nodes[name].disk.under_way.clear();
  }
  void connect(const Member& a, const Member& b) {
    if (a == b || links.contains({a, b}) || !nodes[a].replica || !nodes[b].replica) return;
    links[{a, b}];
    links[{b, a}];
    at(a).connected(b);
    at(b).connected(a);
  }
  void disconnect(const Member& a, const Member& b) {
    if (!links.contains({a, b})) return;
    step(a);
    step(b);
    links.erase({a, b});
    links.erase({b, a});
    at(a).disconnected(b);
    at(b).disconnected(a);
  }
  void connect_all() {
    for (const auto& [a, one] : nodes)
      for (const auto& [b, other] : nodes) connect(a, b);
  }
  void install(const std::vector<Member>& members, const std::vector<std::vector<Member>>& voters) {
    ++views_;
    for (const Member& name : members) {
      Group group{ViewId{views_}, members, voters, sync_disks};
      std::erase(group.others, name);
      at(name).set_group(group);
    }
  }
  void form(const std::vector<Member>& members) {
    for (const Member& name : members) start(name);
    connect_all();
    install(members, {members});
    advance(milliseconds(50));
  }

  Sequence put(const Member& by, const std::string& name, const std::string& value,
               SideRowEdits edits = {}) {
    const RecordPtr old = at(by).find({name, ""});
    Write write{
        .key = old->key, .state = {{Epoch{1}, 1, Value::of(value)}}, .edits = std::move(edits)};
    if (!old->versions.empty()) write.base = old->versions[0].dot;
    return at(by).write(std::move(write), now).value();
  }
  Sequence put_draft(const Member& by, const HeldRowsPtr& draft, const std::string& value) {
    const Write::State state{Epoch{1}, 1, Value::of(value)};
    return at(by).write({.key = draft->key, .state = state, .draft = draft}, now).value();
  }
  void erase(const Member& by, const std::string& name) { at(by).write({{name, ""}}, now).value(); }
  void fill(const Member& by, int count) {
    for (int i = 0; i < count; ++i) put(by, "k" + std::to_string(i), std::to_string(i));
    advance(milliseconds(200));
  }

  // Returns the values of a key with their side rows, as in "one[a=1]|two".
  std::string get(const Member& by, const std::string& name) {
    const Record record = at(by).load(*at(by).find({name, ""}), Loads::all_rows);
    if (record.is_damaged()) return "damaged";
    std::string text;
    for (const Version& version : record.versions) {
      text += (text.empty() ? "" : "|") + *version.value->bytes;
      if (!version.side_rows.all) continue;
      for (const SideRow& row : *version.side_rows.all)
        text += "[" + row.name + "=" + row.bytes + "]";
    }
    return text;
  }
  std::map<std::string, std::string> contents(const Member& by) {
    std::map<std::string, std::string> all;
    const Records records = at(by).scan({}, SIZE_MAX).value();
    for (const RecordPtr& record : records)
      if (record->lost || !record->versions.empty())
        all[record->key.name] = get(by, record->key.name);
    return all;
  }

  // The member's messages, and those to it, take half of that time.
  void set_round_trip(const Member& member, Duration time) { one_way_[member] = time / 2; }

  // A message and a transaction each take up to one turn.
  static constexpr Duration kTurn = milliseconds(5);
  void advance(Duration time) {
    for (const Instant until = now + time; now < until;) {
      now += kTurn;
      for (; !delayed_.empty() && delayed_.begin()->first <= now; delayed_.erase(delayed_.begin()))
        enqueue(delayed_.begin()->second.first, delayed_.begin()->second.second);
      for (auto& [link, messages] : links) deliver(link, messages);
      for (auto& [name, node] : nodes) {
        if (!node.replica || node.hangs) continue;
        finish_transaction(node);
        if (now.time_since_epoch() % kTick == Duration::zero()) node.replica->tick(now);
        step(name);
      }
    }
  }
  bool run_until(const SharedFunction<bool()>& done, Duration patience = seconds(30)) {
    for (const Instant until = now + patience; !done() && now < until;) advance(kTurn);
    return done();
  }

 private:
  void step(const Member& name) {
    for (const auto& [to, message] : at(name).step(now).sends) {
      const Duration delay = std::max(one_way_[name], one_way_[to]);
      if (delay == Duration::zero()) enqueue({name, to}, encode(*message));
      else delayed_.emplace(now + delay, std::pair(Link(name, to), encode(*message)));
    }
    EXPECT_EQ(at(name).outbox().check_invariants(), std::nullopt) << name;
  }
  void enqueue(const Link& link, const std::string& bytes) {
    if (links.contains(link)) links[link].push_back(bytes);
  }
  void deliver(const Link& link, std::deque<std::string>& messages) {
    Node& to = nodes[link.second];
    if (to.hangs || stalled.contains(link)) return;
    for (const std::string& bytes : std::exchange(messages, {})) {
      to.bytes_received += bytes.size();
      Message message = decode_message(bytes).value();
      if (const auto* page = std::get_if<Page>(&message))
        to.records_received += page->records.size();
      to.replica->received(link.first, std::move(message), now);
    }
  }
  void finish_transaction(Node& node) const {
    SlowDisk& disk = node.disk;
    if (disk.under_way.empty() || disk.hangs || (disk.spent += kTurn) < disk.takes) return;
    disk.spent = {};
    if (!disk.fails) disk.MemoryDisk::write(std::move(disk.under_way.front()));
    disk.under_way.pop_front();
    node.replica->written(disk.fails ? std::optional(DiskError{"full"}) : std::nullopt, now);
  }

  std::int64_t writers_ = 0, views_ = 0;
  std::map<Member, Duration> one_way_;
  std::multimap<Instant, std::pair<Link, std::string>> delayed_;
};

struct ThreeReplicas : ::testing::Test, Replicas {
  void SetUp() override { form({"a", "b", "c"}); }
  bool commits(const Member& by, Sequence write, Duration within) {
    return run_until([&] { return at(by).outbox().committed() >= write; }, within);
  }
};

}  // namespace supervisorring::store::test
