#include "program/runtime/port_start.h"

#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <vector>

#include "otp/dist/frame.h"
#include "otp/dist/limits.h"
#include "program/runtime/shared_process.h"
#include "program/system/system.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

void become_port() {
  os::die_with_parent();  // A program that is stopped must not outlive its BEAM either.
  // A terminal or a service manager sends these to both. The BEAM tells this program to leave.
  for (const int each : {SIGPIPE, SIGINT, SIGTERM, SIGHUP}) disregard_signal(each);
  reset_signals_in_forks();
  port_channel();  // A library may print as soon as it is loaded.
}

void write_order(const Term& order) {
  Bytes frame;
  append_frame(frame, external_form(list({order})));
  for (std::size_t done = 0; done < frame.size();) {
    const ssize_t count = ::write(port_channel().out, frame.data() + done, frame.size() - done);
    if (count < 0 && errno != EINTR) return;
    if (count > 0) done += static_cast<std::size_t>(count);
  }
}

ExitStatus refuse_start(ExitStatus status, const std::string& why) {
  write_order(tuple(atom("refused"), binary(why)));
  return status;
}

Result<std::optional<FirstInput>> read_first_input() {
  FrameReader frames(kMaxFrame);
  std::vector<char> buffer(std::size_t{256} << 10);
  Bytes all;
  std::size_t used = 0;
  for (;;) {
    BytesView body;
    const FrameStatus status = frames.next(body);
    if (status == FrameStatus::too_large) return Error{frames.error().text};
    if (status != FrameStatus::frame) {
      const ssize_t count = ::read(port_channel().in, buffer.data(), buffer.size());
      if (count < 0 && errno == EINTR) continue;
      if (count <= 0) return std::optional<FirstInput>();
      const BytesView came(buffer.data(), static_cast<std::size_t>(count));
      frames.feed(came);
      all += came;
      continue;
    }
    auto term = decode_whole(body);
    if (!term && used > 0) return Error{"the first frame is no term: " + term.error()};
    used += 4 + body.size();
    if (term) return std::optional<FirstInput>(FirstInput{std::move(*term), all.substr(used)});
    // It comes again, without the exit reasons of the children.
    write_order(tuple(atom("unreadable"), Term::binary(body.substr(1)), binary(term.error())));
  }
}

}  // namespace supervisorring
