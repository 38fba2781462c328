#include "program/runtime/driver.h"

#include <atomic>
#include <csignal>
#include <set>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "cluster/views/disk_marks.h"
#include "program/files/file_writer.h"
#include "program/net/busy_connections.h"
#include "program/net/listener.h"
#include "program/net/port_stream.h"
#include "program/net/tcp_connection.h"
#include "program/runtime/baton.h"
#include "program/runtime/shared_process.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

// Set while this thread runs a child in run_quick_children().
thread_local std::optional<Baton::Ticket> lent_with;

}  // namespace

struct Driver::Impl final : TcpConnection::Owner {
  explicit Impl(DriverOptions given)
      : options(std::move(given)),
        work(io.get_executor()),
        listener(
            io, [this](tcp::socket socket) { accepted(std::move(socket)); },
            [this](const std::string& text) { options.log(LogLevel::warning, text); }),
        timer(io),
        signals(io),
        buffer(io_limits::kReadBuffer) {}

  // The io_context's handlers may still hold connections, which refer to this object.
  ~Impl() override {
    for (auto& [id, connection] : connections) connection->abort();
  }

  // ---- the loop ---------------------------------------------------------------------------------
  int run(Node& the_node, DataDirectory* the_files, ThreadWorkerPool* the_pool);
  Baton::Loop loop();
  void run_batch(bool may_block);
  bool run_quick_children();
  void wake_workers();  // any thread
  void finish();
  void arm_timer(std::optional<Instant> next);
  void wait_signal(const std::function<void(int)>& handle);

  // ---- effects ----------------------------------------------------------------------------------
  void flush();
  void perform(OpenConnection&);
  void perform(SendBytes&);
  void perform(CloseConnection&);
  void perform(PauseReading&);
  void perform(PersistFile&);
  void perform(RemoveFile&);
  void perform(LogLine&);
  void perform(HaltNode&);
  std::unique_ptr<TlsSession> tls_with(const std::string& host) const;
  std::shared_ptr<TcpConnection> find(ConnectionId) const;
  void forget(ConnectionId);
  void start_writer(std::optional<FileWriter>&, DataDirectory&);
  FileWriter& writer_of(const std::string& name);

  // ---- inputs -----------------------------------------------------------------------------------
  void accepted(tcp::socket);
  std::span<char> read_buffer() override { return buffer; }
  void opened(ConnectionId) override;
  void received(ConnectionId, BytesView) override;
  void written(ConnectionId, std::size_t count) override;
  void failed(ConnectionId, const std::string& why) override;
  void closed(ConnectionId) override;
  void file_done(const FileWriter::Done&);

  DriverOptions options;
  asio::io_context io{1};
  asio::executor_work_guard<asio::io_context::executor_type> work;
  std::shared_ptr<Tls> tls;  // null: none
  Listener listener;
  asio::steady_timer timer;
  asio::signal_set signals;
  std::vector<char> buffer;

  Node* node = nullptr;
  std::optional<FileWriter> files;
  std::optional<DataDirectory> shared_directory;
  std::optional<FileWriter> urgent_files;
  FileDone on_file;
  ThreadWorkerPool* pool = nullptr;
  Baton baton;
  bool started = false;
  std::unordered_map<ConnectionId, std::shared_ptr<TcpConnection>> connections;
  std::set<ConnectionId> closing;                         // of them, those that the node has closed
  std::optional<PortStream> port;                         // beside a BEAM
  Bytes port_came;                                        // read before the node ran
  std::unordered_set<ConnectionId> opening;               // asked for by the node, not yet open
  std::vector<std::shared_ptr<TcpConnection>> unwritten;  // have queued bytes of this step
  ConnectionId next_accepted = 2;
  BusyConnections busy;
  std::optional<Instant> armed;
  std::optional<Instant> quick_from;  // no child runs on the node's thread before that
  bool refused = false;               // said that the limit of connections is reached
  bool halting = false;
  int status = 0;
  std::atomic<bool> wake_pending{false};
};

// ---- the loop -------------------------------------------------------------------------------

int Driver::Impl::run(Node& the_node, DataDirectory* the_files, ThreadWorkerPool* the_pool) {
  node = &the_node;
  if (the_files != nullptr) {
    start_writer(files, *the_files);
    shared_directory = the_files->share();
  }
  pool = the_pool;
  if (pool != nullptr) pool->keep_quick();
  if (port) port->start();
  else listener.start();
  baton.run([this] { return loop(); });
  files.reset();  // writes what is left
  urgent_files.reset();
  return status;
}

Baton::Loop Driver::Impl::loop() {
  // Of this thread: BusyConnections pauses for less than the usual slack
  os::set_timer_slack(io_limits::kTimerSlack);
  if (!std::exchange(started, true)) {
    node->start(now());
    if (!port_came.empty()) node->port_received(std::exchange(port_came, {}), now());
    flush();
  } else {
    // A quick child blocks the last thread, which has not performed the results of the others.
    quick_from = std::chrono::steady_clock::now() + io_limits::kNoQuickTurns;
    node->workers_ready(now());
    flush();
  }
  while (!halting) {
    const auto next = node->next_timeout();
    const bool due = next && *next <= now().now;
    if (due) {
      node->timeout(now());
    } else {
      arm_timer(next);
    }
    if (pool != nullptr) pool->hand_over();
    if (pool != nullptr && quick_from) pool->give_up_quick();
    run_batch(!due);
    if (pool != nullptr) pool->hand_over();
    if (!run_quick_children()) return Baton::Loop::lost;
    flush();
  }
  finish();
  return Baton::Loop::done;
}

// Runs the code of quick children, and what they want done, for a limited time. The rest goes to
// the pool's threads. False: a child did not return in time, and another thread runs the loop.
bool Driver::Impl::run_quick_children() {
  if (pool == nullptr) return true;
  if (quick_from && std::chrono::steady_clock::now() < *quick_from)
    return pool->give_up_quick(), true;
  quick_from.reset();
  auto strand = pool->take_quick();
  if (strand == nullptr) return true;
  auto time = std::chrono::steady_clock::now();
  const auto until = time + io_limits::kQuickTurns;
  while (strand != nullptr && time < until) {
    for (; strand != nullptr && time < until; strand = pool->take_quick()) {
      const Baton::Ticket ticket = baton.lend();
      lent_with = ticket;
      time = pool->run_quick(std::move(strand), time);
      lent_with.reset();
      if (!baton.reclaim(ticket)) {
        wake_workers();
        return false;
      }
    }
    node->workers_ready(now());
    if (strand == nullptr) strand = pool->take_quick();
  }
  if (strand != nullptr) pool->schedule(std::move(strand));
  pool->give_up_quick();
  return true;
}

// Runs what is ready, waiting for the first when it may block.
void Driver::Impl::run_batch(bool may_block) {
  busy.begin_batch();
  if (!may_block || !busy.look(wake_pending)) {
    busy.clear();
    int handlers = may_block ? static_cast<int>(io.run_one()) : 0;
    while (handlers < io_limits::kHandlersPerBatch && io.poll_one() > 0) ++handlers;
  }
  busy.end_batch();
}

void Driver::Impl::finish() {
  listener.stop();
  signals.cancel();
  timer.cancel();
  const auto all = connections;
  for (const auto& [id, connection] : all) connection->close(io_limits::kHaltLinger);
  const auto deadline = std::chrono::steady_clock::now() + io_limits::kHaltLinger;
  while (!connections.empty() && std::chrono::steady_clock::now() < deadline)
    io.run_one_until(deadline);
  for (auto& [id, connection] : connections) connection->abort();
  connections.clear();
  if (port) port->drain(deadline);
}

void Driver::Impl::wake_workers() {
  if (wake_pending.exchange(true)) return;
  asio::post(io, [this] {
    wake_pending.store(false);
    if (node != nullptr && !halting) node->workers_ready(now());
  });
}

void Driver::Impl::arm_timer(std::optional<Instant> next) {
  if (!next || (armed && *armed <= *next)) return;  // one that fires early only asks again
  armed = next;
  timer.expires_at(*next);
  timer.async_wait([this](const error_code& error) {
    if (!error) armed.reset();
  });
}

void Driver::Impl::wait_signal(const std::function<void(int)>& handle) {
  signals.async_wait([this, handle](const error_code& error, int signal) {
    if (error) return;
    wait_signal(handle);
    handle(signal);
  });
}

// ---- effects --------------------------------------------------------------------------------

void Driver::Impl::flush() {
  for (Effects effects = node->take_effects(); !effects.empty() && !halting;
       effects = node->take_effects()) {
    for (Effect& effect : effects) {
      std::visit([this](auto& one) { perform(one); }, effect);
      if (halting) break;
    }
    for (const auto& connection : std::exchange(unwritten, {})) connection->flush();
  }
}

std::unique_ptr<TlsSession> Driver::Impl::tls_with(const std::string& host) const {
  return tls ? std::make_unique<TlsSession>(*tls, host) : nullptr;
}

std::shared_ptr<TcpConnection> Driver::Impl::find(ConnectionId id) const {
  const auto found = connections.find(id);
  return found == connections.end() ? nullptr : found->second;
}

void Driver::Impl::perform(OpenConnection& effect) {
  const auto connection = std::make_shared<TcpConnection>(
      *this, io, effect.id, effect.to_epmd ? nullptr : tls_with(effect.host));
  connections.emplace(effect.id, connection);
  opening.insert(effect.id);
  connection->open(effect.host, effect.port);
}

void Driver::Impl::perform(SendBytes& effect) {
  if (effect.id == kPortConnection && port) return port->write(std::move(effect.bytes));
  const auto connection = find(effect.id);
  if (!connection) return;  // has gone; the node is told or knows
  connection->queue(std::move(effect.bytes));
  unwritten.push_back(connection);
}

void Driver::Impl::perform(CloseConnection& effect) {
  const auto connection = find(effect.id);
  if (!connection) return;
  closing.insert(effect.id);
  connection->close(io_limits::kLinger);  // may be done at once
  if (closing.size() <= io_limits::kClosing) return;
  const ConnectionId oldest = *closing.begin();
  connections.at(oldest)->abort();
  forget(oldest);
}

void Driver::Impl::perform(PauseReading& effect) {
  if (effect.id == kPortConnection && port) return port->pause(effect.paused);
  if (const auto connection = find(effect.id)) connection->pause(effect.paused);
}

void Driver::Impl::start_writer(std::optional<FileWriter>& writer, DataDirectory& directory) {
  writer.emplace(directory, [this](FileWriter::Done file) {
    asio::post(io, [this, file = std::move(file)] { file_done(file); });
  });
}

// The file that says that syncs hang must not wait for one.
FileWriter& Driver::Impl::writer_of(const std::string& name) {
  if (name != kBehindFileName) return *files;
  if (!urgent_files) start_writer(urgent_files, *shared_directory);
  return *urgent_files;
}

void Driver::Impl::perform(PersistFile& effect) {
  if (files) writer_of(effect.name).write(effect.name, std::move(effect.content));
}

void Driver::Impl::perform(RemoveFile& effect) {
  if (files) writer_of(effect.name).remove(effect.name);
}

// A file that is not removed is known by its error only.
void Driver::Impl::file_done(const FileWriter::Done& file) {
  if (halting) return;
  if (file.new_directory) node->data_directory_changed(now());
  if (file.error) node->file_failed(file.name, *file.error, now());
  else if (!file.removed) node->file_written(file.name, now());
  if (on_file && !file.removed)
    on_file(file.name, file.error ? std::nullopt : std::optional(file.content));
}

void Driver::Impl::perform(LogLine& effect) { options.log(effect.level, effect.text); }

void Driver::Impl::perform(HaltNode& effect) {
  halting = true;
  status = effect.status;
  options.log(status == 0 ? LogLevel::notice : LogLevel::error,
              "halting with status " + std::to_string(status) + ": " + effect.why);
}

// ---- inputs ---------------------------------------------------------------------------------

void Driver::Impl::accepted(tcp::socket socket) {
  const std::size_t open = connections.size() - closing.size();
  if (open >= options.max_connections) {
    if (!std::exchange(refused, true))
      options.log(LogLevel::warning, "refusing connections: " + std::to_string(open) +
                                         " are open, which is the limit");
    return;  // closes it
  }
  refused = false;
  const ConnectionId id = std::exchange(next_accepted, next_accepted + 2);
  const auto connection =
      std::make_shared<TcpConnection>(*this, std::move(socket), id, tls_with(""));
  const std::string peer = connection->peer();
  if (peer.empty()) return;  // has gone already
  connections.emplace(id, connection);
  node->connection_accepted(id, peer, now());
  connection->start();
}

void Driver::Impl::opened(ConnectionId id) {
  opening.erase(id);
  node->connection_opened(id, find(id)->peer(), now());
}

void Driver::Impl::received(ConnectionId id, BytesView bytes) {
  busy.count(bytes.size());
  if (busy.has_room_for(id)) busy.add(find(id));
  node->bytes_received(id, bytes, now());
}

void Driver::Impl::written(ConnectionId id, std::size_t count) {
  node->bytes_written(id, count, now());
}

void Driver::Impl::failed(ConnectionId id, const std::string& why) {
  const bool was_opening = opening.contains(id);
  forget(id);
  if (halting) return;
  if (was_opening) return node->connection_failed(id, Error{why}, now());
  node->connection_closed(id, why, now());
}

void Driver::Impl::closed(ConnectionId id) { forget(id); }

void Driver::Impl::forget(ConnectionId id) {
  busy.remove(id);
  connections.erase(id);
  closing.erase(id);
  opening.erase(id);
}

// ---- the outside ----------------------------------------------------------------------------

Driver::Driver(DriverOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
Driver::~Driver() = default;

Result<std::uint16_t> Driver::listen(const std::string& address, std::uint16_t port) {
  return impl_->listener.listen(address, port);
}

void Driver::speak_tls(std::shared_ptr<Tls> tls) { impl_->tls = std::move(tls); }

void Driver::use_port(int in, int out, Bytes came, std::function<void(const std::string&)> closed) {
  const auto received = [impl = impl_.get()](BytesView bytes) {
    impl->busy.count(bytes.size());
    impl->node->port_received(bytes, now());
  };
  const auto written = [impl = impl_.get()](std::size_t count) {
    impl->written(kPortConnection, count);
  };
  impl_->port.emplace(impl_->io, in, out, std::span<char>(impl_->buffer),
                      PortStream::Handlers{received, std::move(closed), written});
  impl_->port_came = std::move(came);
}

void Driver::on_file(FileDone done) { impl_->on_file = std::move(done); }

void Driver::on_signal(std::function<void(int)> handle) {
  disregard_signal(SIGPIPE);
  reset_signals_in_forks();
  impl_->signals.add(SIGTERM);
  impl_->signals.add(SIGINT);
  impl_->wait_signal(handle);
}

int Driver::run(Node& node, DataDirectory* files, ThreadWorkerPool* pool) {
  return impl_->run(node, files, pool);
}
bool Driver::wait_for_children(std::chrono::milliseconds grace) {
  return impl_->baton.wait_for_lost(grace);
}

void Driver::post(std::function<void()> work) {
  asio::post(impl_->io, [impl = impl_.get(), work = std::move(work)] {
    if (!impl->halting) work();
  });
}

// run_quick_children() itself performs what its children want, unless it has lost the baton.
void Driver::wake_workers() {
  if (!lent_with || !impl_->baton.is_lent(*lent_with)) impl_->wake_workers();
}

void Driver::stop(int status, const std::string& why) {
  post([impl = impl_.get(), status, why] {
    HaltNode halt{status, why};
    impl->perform(halt);
  });
}

void Driver::log(LogLevel level, const std::string& text) { impl_->options.log(level, text); }

Time Driver::now() {
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::steady_clock::now(),
          std::chrono::duration_cast<std::chrono::microseconds>(wall)};
}

}  // namespace supervisorring
