#include "worker/child/open_stream.h"

#include <algorithm>
#include <exception>

#include "supervisorring/stream.h"
#include "worker/child/child_strand.h"

namespace supervisorring {
namespace {

// A window of 8 MiB then holds at most 256 values, however small they are.
constexpr std::size_t kLeastStreamCost = 32 * 1024;

std::int64_t stream_cost(const Term& value) {
  std::size_t bytes = 0;
  std::vector<const Term*> open{&value};
  while (!open.empty()) {
    const Term& term = *open.back();
    open.pop_back();
    bytes += sizeof(Term);
    if (term.type() == TermType::bitstring) bytes += term.bytes().size();
    else if (term.is_map())
      for (const auto& [key, part] : term.pairs()) open.insert(open.end(), {&key, &part});
    else if (term.is_tuple() || term.is_list())
      for (const Term& part : term.elements()) open.push_back(&part);
  }
  return static_cast<std::int64_t>(std::max(bytes, kLeastStreamCost));
}

}  // namespace

bool OpenStream::send(Term value) {
  const std::int64_t cost = stream_cost(value);
  const auto child = child_.lock();
  const std::lock_guard lock(mutex_);
  if (state_ == State::ended || !child) return true;
  credit_ -= cost;
  child->act_now(child_action::Send{
      alias_, tuple(alias_, tuple(atom("item"), integer(cost), std::move(value)))});
  return is_ready();
}

void OpenStream::wait_for_credit() {
  std::unique_lock lock(mutex_);
  ready_.wait(lock, [this] { return is_ready(); });
}

void OpenStream::when_ready(Wake wake) {
  std::unique_lock lock(mutex_);
  waiting_.push_back(std::move(wake));
  wake_all(std::move(lock));
}

void OpenStream::add_credit(std::int64_t credit) {
  std::unique_lock lock(mutex_);
  if (__builtin_add_overflow(credit_, credit, &credit_)) credit_ = INT64_MAX;
  wake_all(std::move(lock));
}

void OpenStream::end(std::optional<Term> last) {
  const auto child = child_.lock();
  std::unique_lock lock(mutex_);
  if (std::exchange(state_, State::ended) == State::ended) return;
  if (child) child->act_now(child_action::EndStream{alias_, last});
  wake_all(std::move(lock));
}

void OpenStream::wake_all(std::unique_lock<std::mutex> lock) {
  if (!is_ready()) return;
  const std::vector<Wake> waiting = std::exchange(waiting_, {});
  lock.unlock();
  ready_.notify_all();
  for (const Wake& wake : waiting) wake(Term());
}

bool OpenStream::is_open() const {
  const std::lock_guard lock(mutex_);
  return state_ == State::open;
}

bool OpenStream::is_on_its_strand() const {
  const auto child = child_.lock();
  return child && child->runs_here();
}

// ---- the user's handle -----------------------------------------------------------------------

struct StreamBase::Handle {
  explicit Handle(std::shared_ptr<OpenStream> opened) : stream(std::move(opened)) {}
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;
  // An exception in a callback reaches the consumer as the result of its call.
  ~Handle() {
    const bool is_cut_short = std::uncaught_exceptions() > 0 && !stream->is_on_its_strand();
    stream->end(is_cut_short ? tuple(atom("error"), atom("cpp_exception")) : atom("done"));
  }
  const std::shared_ptr<OpenStream> stream;
};

std::optional<StreamBase> StreamBase::open(const Term& sink) {
  if (!sink.is_tagged("$stream", 4) || !sink[1].is_pid() || !sink[2].is_reference() ||
      sink[3].as_int64().value_or(0) <= 0)
    return std::nullopt;
  auto stream = ChildStrand::running().open_stream(sink[1], sink[2], sink[3].to_int64());
  if (!stream) return std::nullopt;
  return StreamBase(std::make_shared<Handle>(std::move(stream)));
}

void StreamBase::close() const { handle_->stream->end(atom("done")); }
void StreamBase::fail(Term reason) const {
  handle_->stream->end(tuple(atom("error"), std::move(reason)));
}
bool StreamBase::is_open() const { return handle_->stream->is_open(); }

bool StreamBase::write_term(Term value) const {
  if (!handle_->stream->send(std::move(value))) handle_->stream->wait_for_credit();
  return is_open();
}

StreamBase::Emitted StreamBase::emit_term(Term value) const { return {*this, std::move(value)}; }

bool StreamBase::Emitted::await_ready() { return stream_.handle_->stream->send(std::move(value_)); }

void StreamBase::Emitted::await_suspend(std::coroutine_handle<> handler) {
  stream_.handle_->stream->when_ready(
      ChildStrand::running().when_done([handler](const Answer&) { handler.resume(); }));
}

bool OpenStreams::add(const Term& alias, const std::shared_ptr<OpenStream>& stream) {
  const std::lock_guard lock(mutex_);
  if (!streams_) streams_ = std::make_unique<Streams>();
  return streams_->try_emplace(alias, stream).second;
}

std::shared_ptr<OpenStream> OpenStreams::find(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (!streams_) return nullptr;
  const auto found = streams_->find(alias);
  return found == streams_->end() ? nullptr : found->second;
}

void OpenStreams::forget(const Term& alias) {
  const std::lock_guard lock(mutex_);
  if (streams_) streams_->erase(alias);
}

void OpenStreams::cancel(const std::optional<Term>& reason) {
  std::unique_lock lock(mutex_);
  const auto streams = std::move(streams_);
  lock.unlock();
  if (!streams) return;
  for (const auto& [alias, stream] : *streams)
    stream->end(reason ? std::optional(tuple(atom("error"), *reason)) : std::nullopt);
}

}  // namespace supervisorring
