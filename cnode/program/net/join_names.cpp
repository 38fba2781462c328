#include "program/net/join_names.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "program/net/asio.h"

namespace supervisorring {
namespace {

constexpr std::string_view kPrefix = "dns:";

bool is_address(const std::string& host) {
  error_code error;
  asio::ip::make_address(host, error);
  return !error;
}

}  // namespace

bool is_join_name(const std::string& join) { return join.starts_with(kPrefix); }

Result<NodeName> parse_join_name(const std::string& join, const NodeName& self) {
  const std::string name = join.substr(kPrefix.size());
  if (name.find('@') != std::string::npos) return parse_node_name(name);
  if (!is_address(self.host))
    return Error{join + ": expected this node to have an address behind its @, as in " +
                 self.alive + "@10.0.0.5, got " + self.whole()};
  return parse_node_name(self.alive + "@" + name);
}

struct JoinNames::Watch {
  struct Name {
    NodeName name;
    std::string line;  // about its last answer
    std::vector<std::string> members;
  };

  void run();
  void look_up(Name&);

  std::vector<Name> names;
  tcp family = tcp::v4();
  Changed changed;
  std::mutex mutex;  // `changed` and `over`
  std::condition_variable end;
  bool over = false;
};

void JoinNames::Watch::run() {
  for (;;) {
    for (Name& name : names) look_up(name);
    std::unique_lock lock(mutex);
    if (end.wait_for(lock, kLookUpPause, [this] { return over; })) return;
  }
}

void JoinNames::Watch::look_up(Name& name) {
  asio::io_context io;
  error_code failed;
  const auto found = tcp::resolver(io).resolve(family, name.name.host, "0", failed);
  std::vector<std::string> members;
  for (const auto& each : found)
    members.push_back(name.name.alive + "@" + each.endpoint().address().to_string());
  std::ranges::sort(members);
  std::string line = "--join dns:" + name.name.host + ": ";
  if (failed) line += failed.message();
  for (const std::string& member : members) line += (member == members[0] ? "" : ", ") + member;
  if (line == std::exchange(name.line, line)) return;
  if (!failed) name.members = std::move(members);

  std::vector<std::string> all;
  for (const Name& each : names) all.insert(all.end(), each.members.begin(), each.members.end());
  const std::lock_guard lock(mutex);
  if (!over) changed(failed ? LogLevel::warning : LogLevel::notice, line, all);
}

JoinNames::JoinNames(std::vector<NodeName> names, const NodeName& self, Changed changed)
    : watch_(std::make_shared<Watch>()) {
  for (NodeName& name : names) watch_->names.push_back({std::move(name), {}, {}});
  if (self.host.find(':') != std::string::npos) watch_->family = tcp::v6();
  watch_->changed = std::move(changed);
  std::thread([watch = watch_] { watch->run(); }).detach();
}

JoinNames::~JoinNames() {
  const std::lock_guard lock(watch_->mutex);
  watch_->over = true;
  watch_->end.notify_one();
}

}  // namespace supervisorring
