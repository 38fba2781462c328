// A counter as a server on demand on a BEAM, as in supervisorring_front.erl.
#include <algorithm>

#include "beam_child.h"
#include "otp/term/answer.h"
#include "worker/rows/row_format.h"
#include "worker/rows/staged_rows.h"
#include "worker/server/message_table.h"
#include "worker/server/server_ledger.h"
#include "worker/server/wall_time.h"

namespace supervisorring::sim {
namespace {

class BeamServer : public BeamChild {
 public:
  using BeamChild::BeamChild;

 private:
  WallMs wall(ProcessContext& context) {
    ledger_.set_doubt(context.ring_time()->doubt());
    return wall_ms(context);
  }

  void init(ProcessContext& context) override {
    ask_store(context, "restore_bytes", {Term()}, [this](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return stop(own, result[1]);
      if (result[1].is_tuple(2)) {
        const auto record = ServerRecord::from(decode_whole(result[1][0].bytes()).value()).value();
        const auto side_rows = read_side_rows(result[1][1]);
        state_.load(record.state());
        ledger_.load({record.requests(), side_rows}, MessageTable::has_any(side_rows));
        row_bytes_ = record.own_row_bytes();
        if (MessageTable::has_any(side_rows)) messages(own, side_rows);
      }
      if (row_bytes_ > 0) check_last_row(own);
      else activate(own);
    });
  }

  void activate(ProcessContext& context) {
    ledger_.activated(ServerLedger::Activation::unchanged, snapshot());
    used_at_ = context.time().now + server::kFirstRequest;
    await_idleness(context);
    finish_init(context);
  }

  void check_last_row(ProcessContext& context) {
    const Bytes prefix = row_format::prefix_of(atom(kJournalRows)).value();
    const RowsQuery last{RowsQuery::Kind::last, {}, 1, prefix, prefix + '\xff'};
    ask_store(context, "read_rows", {last.term()}, [this](ProcessContext& own, const Term& result) {
      if (!result.is_tagged("ok", 2)) return stop(own, result[1]);
      std::vector<JournalRow> found;
      for (const Term& row : result[1].elements())
        found.push_back({row_format::key_in(row[0].bytes()).value().key.to_int64(),
                         row_format::decode(row[2].bytes()).value().value});
      state_.check_last_row(found);
      activate(own);
    });
  }

  // A journal only grows, so no row is replaced.
  void put_rows() {
    for (const auto& [position, entry] : state_.take_new_rows()) {
      const Bytes name = row_format::name_of({atom(kJournalRows), integer(position)}).value();
      const Term bytes = binary(row_format::encode({integer(1), entry}));
      row_bytes_ += size_of_row(name, bytes);
      ledger_.change_own_rows({{name, bytes}}, row_bytes_);
    }
  }

  // Handlers take no time here, so all messages that wait share the next write.
  void handle(ProcessContext& context, const Term& first) override {
    for (std::optional<Term> next = first; next; next = stop_reason_ ? std::nullopt : receive()) {
      const Term& message = *next;
      if (message.is_tagged("$gen_call", 3))
        serve(context, message[1], ServerCall::from(message[2]));
      else if (message.is_tagged("$forget", 2)) ledger_.forget(message[1]);
      else if (message.is_tagged("erasures", 2)) ledger_.save_erasures(message[1].to_int64());
      else if (message.is_atom("idle")) await_idleness(context);
      else if (message == tuple(atom("$gen_cast"), atom("$passivate")))
        stop_reason_ = tuple(atom("shutdown"), atom("passivated"));
      check_ledger(context);
    }
    if (stop_reason_) ledger_.save_erasures(ledger_.erasure_batch());
    advance(context);
  }

  Snapshot snapshot() const { return Snapshot::of(integer(1), state_.save()); }

  void serve(ProcessContext& context, const Term& from, const ServerCall& call) {
    const Term& request = call.request;
    if (request.is_atom("$last_use")) return context.reply(from, atom("busy"));
    if (!call.is_from_dispatcher()) used_at_ = context.time().now;
    if (context.time().now >= context.read_lease_end()) ledger_.confirm();
    if (ledger_.admit(from, call, wall(context)) != Admission::fresh) return;
    if (call.is_from_dispatcher()) return serve_dispatcher(context, from, request);
    const Term reply = state_.handle(request);
    ledger_.step(
        from, CounterState::is_increment(request) ? std::optional(snapshot()) : std::nullopt, {});
    put_rows();
    for (const Term& post : state_.posts_for(request)) {
      const WallMs now = wall(context);
      if (post[0].is_atom("tell"))
        messages(context).post(MessageTable::tell(tuple(post[1], post[2]), post[3], now));
      else
        messages(context).post(MessageTable::schedule(
            post[1], post[2], now + std::chrono::milliseconds(post[3].to_int64()),
            post[4].to_int64(), {.since = now}));
      ledger_.edit(messages_->commit(), true);
    }
    ledger_.answer(from, ok_answer(reply));
  }

  MessageTable& messages(ProcessContext& context, std::span<const store::SideRow> side_rows = {}) {
    if (!messages_) messages_.emplace(binary(std::to_string(context.random())), side_rows);
    return *messages_;
  }

  void serve_dispatcher(ProcessContext& context, const Term& from, const Term& request) {
    auto [reply, writes, job] = messages(context).serve(request, wall(context));
    if (writes && home_.bank == Bank::without_receipts) job = TableChange::from(request).job;
    if (job && std::holds_alternative<table::DeleteServer>(*job)) {
      state_.load(Term());
      row_bytes_ = 0;
      messages_->drop_own();
      ledger_.activated(ServerLedger::Activation::deleted, snapshot());
    } else if (job) {
      used_at_ = context.time().now;
      state_.receive(decode_whole(std::get<table::RunHandler>(*job).bytes.bytes()).value());
      ledger_.step(from, snapshot(), {});
      put_rows();
    }
    if (writes) {
      ledger_.edit(messages_->commit(), !messages_->empty());
    } else if (messages_->is_staged()) {
      ledger_.erase_later(messages_->commit(), !messages_->empty());
      context.send_after(ServerLedger::kErasuresWait, context.self(),
                         tuple(atom("erasures"), integer(ledger_.erasure_batch())));
    }
    ledger_.answer(from, ok_answer(reply));
  }

  void check_ledger(ProcessContext& context) const {
    if (const auto broken = ledger_.check_invariants())
      context.log(LogLevel::error, std::string(*broken));
  }

  void advance(ProcessContext& context) {
    check_ledger(context);
    for (const ServerLedger::Reply& reply : ledger_.take_replies())
      context.reply(reply.from, reply.key ? ledger_.served(reply, context.self(), wall(context))
                                          : reply.result[1]);
    const auto written = [this](ProcessContext& own, const Term& result) {
      if (const auto reason = ledger_.written(StoreResult::from_term(result)))
        stop_reason_ = reason;
      advance(own);
    };
    if (const auto write = ledger_.take_write(wall(context)))
      ask_store(context, "commit_bytes", {Term(), write->record_term(), write->edits_term()},
                written);
    else if (stop_reason_) stop(context, *stop_reason_);
  }

  void await_idleness(ProcessContext& context) {
    const Duration period =
        std::chrono::milliseconds(shim_->config.flags.find("passivate_after")->to_int64());
    const Duration left = used_at_ + period - context.time().now;
    const bool is_idle = left <= Duration::zero();
    if (is_idle)
      context.send(shim_->config.supervisor, tuple(atom("passivate"), id_, context.self()));
    context.send_after(is_idle ? period : std::min(left, period), context.self(), atom("idle"));
  }

  ServerLedger ledger_;
  std::optional<MessageTable> messages_;
  std::optional<Term> stop_reason_;
  std::size_t row_bytes_ = 0;
  Instant used_at_;
};

}  // namespace

std::unique_ptr<Process> new_beam_server(ShimPtr shim, const Term& id) {
  return std::make_unique<BeamServer>(std::move(shim), id);
}

}  // namespace supervisorring::sim
