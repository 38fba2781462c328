// Creates a TUN device, and returns each packet that is routed into it after a fixed time.
//
//   delay_line DEVICE MILLISECONDS
//
// It prints a line when the device exists, and exits when its standard input ends. It stands in
// for netem, which not every kernel has. lib/harness/network.ex sets the routes.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <deque>
#include <string>

namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

// No IP packet is larger.
constexpr std::size_t kMaxPacketBytes = 65'535;

struct Packet {
  Clock::time_point due;
  std::string bytes;
};

// Returns the device's file, or -1.
int create_device(const char* name) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  std::strncpy(request.ifr_name, name, IFNAMSIZ - 1);

  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  return device >= 0 && ioctl(device, TUNSETIFF, &request) == 0 ? device : -1;
}

void take_packets(int device, milliseconds delay, std::deque<Packet>& line) {
  static std::array<char, kMaxPacketBytes> buffer;
  for (ssize_t size = 0; (size = read(device, buffer.data(), buffer.size())) > 0;)
    line.push_back({.due = Clock::now() + delay, .bytes = std::string(buffer.data(), size)});
}

void return_due_packets(int device, std::deque<Packet>& line) {
  for (; !line.empty() && line.front().due <= Clock::now(); line.pop_front()) {
    const std::string& bytes = line.front().bytes;
    if (write(device, bytes.data(), bytes.size()) < 0) std::perror("delay_line lost a packet");
  }
}

// Returns the timeout for poll.
int ms_until_due(const std::deque<Packet>& line) {
  if (line.empty()) return -1;

  const auto left = std::chrono::ceil<milliseconds>(line.front().due - Clock::now());
  return std::max(0, static_cast<int>(left.count()));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: delay_line DEVICE MILLISECONDS\n", stderr);
    return 2;
  }
  const milliseconds delay(std::stoi(argv[2]));

  const int device = create_device(argv[1]);
  if (device < 0) {
    std::perror("delay_line cannot create its TUN device");
    return 1;
  }
  std::puts("ready");
  std::fflush(stdout);

  std::array<pollfd, 2> files{{{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0},
                               {.fd = device, .events = POLLIN, .revents = 0}}};
  const pollfd& input = files.front();
  for (std::deque<Packet> line; input.revents == 0;) {
    poll(files.data(), files.size(), ms_until_due(line));
    take_packets(device, delay, line);
    return_due_packets(device, line);
  }
}
