#include "program/cli/run_command.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdlib>
#include <iostream>

#include "cluster/member/supervisor_definition.h"
#include "otp/util/file_descriptor.h"
#include "program/cli/admin_client.h"
#include "program/files/typed_values.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

// 3/5: three within five seconds.
bool read_top_intensity(const std::string& text, CNodeOptions& node) {
  if (text == "never") {
    node.top_restarts = -1;
    return true;
  }
  const char* const end = text.data() + text.size();
  int seconds = 0;
  const auto restarts = std::from_chars(text.data(), end, node.top_restarts);
  if (restarts.ec != std::errc() || restarts.ptr == end || *restarts.ptr != '/') return false;
  const auto period = std::from_chars(restarts.ptr + 1, end, seconds);
  node.top_period = std::chrono::seconds(seconds);
  return period.ec == std::errc() && period.ptr == end && node.top_restarts >= 0 && seconds >= 1;
}

// The argument after an equals sign is a term, which may have commas of its own.
std::vector<std::string> each_supervisor(const std::vector<std::string>& flags) {
  std::vector<std::string> all;
  for (const std::string& flag : flags)
    if (flag.find(',') == std::string::npos || flag.find_first_of("='\"{") != std::string::npos)
      all.emplace_back(without_padding(flag));
    else std::ranges::copy(typed_list({flag}), std::back_inserter(all));
  return all;
}

// What systemd waits for when the unit's type is notify: sd_notify(3).
void tell_systemd_ready() {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr) return;
  const std::string_view name = path, message = "READY=1";
  sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(to.sun_path, sizeof(to.sun_path));
  if (name.starts_with('@')) to.sun_path[0] = '\0';  // the name of no file
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) +
                                           std::min(name.size(), sizeof(to.sun_path)));
  const FileDescriptor socket(os::private_socket(AF_UNIX, SOCK_DGRAM));
  if (::sendto(socket.get(), message.data(), message.size(), MSG_NOSIGNAL,
               reinterpret_cast<const sockaddr*>(&to), size) < 0)
    std::cerr << "ringnode run: " << system_error("NOTIFY_SOCKET " + std::string(name)).text
              << '\n';
}

}  // namespace

ExitStatus run(RunOptions options) {
  std::vector<SupervisorDefinition> sources;
  for (const std::string& text : each_supervisor(options.supervisors)) {
    auto source = admin::value_or_refuse(ExitStatus::usage, parse_supervisor_option(text));
    for (const SupervisorDefinition& other : sources)
      if (other.name == source.name)
        throw admin::Refusal{ExitStatus::usage,
                             "--supervisor " + to_text(source.name) + " is given twice"};
    sources.push_back(std::move(source));
  }
  options.top_intensity = typed_word(options.top_intensity);
  if (!options.top_intensity.empty() && !read_top_intensity(options.top_intensity, options.node))
    throw admin::Refusal{ExitStatus::usage, "--top-intensity " + options.top_intensity +
                                                ": expected RESTARTS/SECONDS, as 3/5, or never"};
  CNode node(std::move(options.node));
  for (const std::string& path : options.workers)
    admin::value_or_refuse(ExitStatus::workers, node.load_workers(path));
  for (const SupervisorDefinition& source : sources) {
    const auto& remote = std::get<RemoteDefinition>(source.source);
    node.supervisor_from(source.name, remote.module, remote.node, remote.argument);
  }
  node.on_ring_change([told = false](const CNode::RingChange& ring) mutable {
    if (ring.settled && !std::exchange(told, true)) tell_systemd_ready();
  });
  return static_cast<ExitStatus>(node.run());
}

}  // namespace supervisorring
