// The streams of a child: its strand lists them, and its process watches their consumers.
#include "worker/child/native_child.h"
#include "worker/child/open_stream.h"

namespace supervisorring {

std::shared_ptr<OpenStream> ChildStrand::open_stream(const Term& consumer, const Term& alias,
                                                     std::int64_t window) {
  auto stream = std::make_shared<OpenStream>(weak_from_this(), alias, window);
  {
    const std::lock_guard lock(mutex_);
    if (!streams_) streams_ = std::make_unique<Streams>();
    if (!streams_->try_emplace(alias, stream).second) return nullptr;
  }
  if (dead_.load(std::memory_order_acquire)) stream->end(std::nullopt);
  act_now({ChildAction::Kind::open_stream, alias, consumer});
  return stream;
}

std::shared_ptr<OpenStream> ChildStrand::find_stream(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (!streams_) return nullptr;
  const auto found = streams_->find(alias);
  return found == streams_->end() ? nullptr : found->second;
}

void ChildStrand::forget_stream(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (streams_) streams_->erase(alias);
}

void ChildStrand::cancel_streams(const std::optional<Term>& reason) {
  std::unique_lock lock(mutex_);
  const auto streams = std::move(streams_);
  lock.unlock();
  if (!streams) return;
  for (const auto& [alias, stream] : *streams)
    stream->end(reason ? std::optional(tuple(atom("error"), *reason)) : std::nullopt);
}

void NativeChild::perform_stream(ProcessContext& context, const ChildAction& action) {
  const Term& alias = action.to;
  if (action.kind == ChildAction::Kind::open_stream) {
    const Term monitor = context.monitor(action.term);
    rare().stream_monitors.emplace(alias, monitor);
    rare_->streams_by_monitor.emplace(monitor, alias);
    return context.send(alias, tuple(alias, tuple(atom("open"), context.self())));
  }
  if (!action.term.is_nil()) context.send(alias, tuple(alias, action.term));
  strand_->forget_stream(alias);
  const auto monitor = rare().stream_monitors.extract(alias);
  if (monitor.empty()) return;
  context.demonitor(monitor.mapped());
  rare_->streams_by_monitor.erase(monitor.mapped());
  check_drained(context);
}

// These bypass the mailbox, since a callback may be waiting for them.
bool NativeChild::handle_stream_message(const Term& message) {
  if (message.is_tagged("$stream_credit", 3)) {
    if (const auto stream = strand_->find_stream(message[1]))
      stream->add_credit(message[2].as_int64().value_or(0));
    return true;
  }
  if (!rare_ || !message.is_tagged("DOWN", 5)) return false;
  const auto alias = rare_->streams_by_monitor.find(message[1]);
  if (alias == rare_->streams_by_monitor.end()) return false;
  if (const auto stream = strand_->find_stream(alias->second)) stream->end(std::nullopt);
  return true;
}

}  // namespace supervisorring
