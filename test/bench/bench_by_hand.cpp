// What a user would write with erl_interface alone: one thread, and blocking I/O. It answers the
// requests of bench_engine.cpp, for the row `cnode`.
//
//   bench_by_hand port                     a port program with {packet, 4}
//   bench_by_hand node BEAM COOKIE_FILE    the C node by_hand@127.0.0.1, for gen_server calls
#include <arpa/inet.h>
#include <ei.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "compute.h"

namespace {

struct Item {
  long long id = 0;
  std::string name;
  double price = 0;
};

// The position in a request, which is trusted to be well-formed.
struct Reader {
  const char* bytes;
  int at;
  std::array<char, MAXATOMLEN> atom_text;

  int header(int (*decode)(const char*, int*, int*)) {
    int size = 0;
    decode(bytes, &at, &size);
    return size;
  }
  std::string_view atom() {
    ei_decode_atom(bytes, &at, atom_text.data());
    return atom_text.data();
  }
  long long integer() {
    long long value = 0;
    ei_decode_longlong(bytes, &at, &value);
    return value;
  }
  double real() {
    double value = 0;
    ei_decode_double(bytes, &at, &value);
    return value;
  }
  std::string_view binary() {
    const char* first = nullptr;
    std::size_t bits = 0;
    ei_decode_bitstring(bytes, &at, &first, nullptr, &bits);
    return {first, bits / 8};
  }
};

void put_binary(ei_x_buff& out, std::string_view bytes) {
  ei_x_encode_binary(&out, bytes.data(), static_cast<int>(bytes.size()));
}

void scale(Reader& in, ei_x_buff& out) {
  std::vector<double> all(in.header(ei_decode_list_header));
  for (double& each : all) each = in.real();

  ei_x_encode_list_header(&out, static_cast<long>(all.size()));
  for (const double each : all) ei_x_encode_double(&out, each * 2);
  ei_x_encode_empty_list(&out);
}

void bump(Reader& in, ei_x_buff& out) {
  std::vector<Item> all(in.header(ei_decode_list_header));
  for (Item& item : all) {
    for (int left = in.header(ei_decode_map_header); left > 0; --left) {
      const std::string_view key = in.atom();
      if (key == "id") item.id = in.integer();
      else if (key == "price") item.price = in.real();
      else item.name = in.binary();
    }
  }

  ei_x_encode_list_header(&out, static_cast<long>(all.size()));
  for (const Item& item : all) {
    ei_x_encode_map_header(&out, 3);
    ei_x_encode_atom(&out, "id");
    ei_x_encode_longlong(&out, item.id);
    ei_x_encode_atom(&out, "name");
    put_binary(out, item.name);
    ei_x_encode_atom(&out, "price");
    ei_x_encode_double(&out, item.price + 1);
  }
  ei_x_encode_empty_list(&out);
}

void serve(Reader& in, ei_x_buff& out) {
  static long long count = 0;
  in.header(ei_decode_tuple_header);
  const std::string_view request = in.atom();
  if (request == "add") ei_x_encode_longlong(&out, count += in.integer());
  else if (request == "compute") ei_x_encode_longlong(&out, compute_for(in.integer()));
  else if (request == "echo") put_binary(out, in.binary());
  else if (request == "scale") scale(in, out);
  else bump(in, out);
}

void run_port(ei_x_buff& out) {
  std::vector<char> frame;
  for (std::uint32_t size = 0; std::fread(&size, sizeof size, 1, stdin) == 1;) {
    frame.resize(ntohl(size));
    if (std::fread(frame.data(), frame.size(), 1, stdin) != 1) return;

    Reader in{frame.data(), 1, {}};
    out.index = sizeof size;
    ei_x_encode_version(&out);
    serve(in, out);

    size = htonl(out.index - sizeof size);
    std::memcpy(out.buff, &size, sizeof size);
    if (::write(STDOUT_FILENO, out.buff, out.index) != out.index) return;
  }
}

// The message is {'$gen_call', {Caller, Tag}, Request}.
void answer_call(int connection, const ei_x_buff& message, ei_x_buff& out) {
  Reader in{message.buff, 1, {}};
  erlang_pid caller;
  in.header(ei_decode_tuple_header);
  ei_skip_term(in.bytes, &in.at);
  in.header(ei_decode_tuple_header);
  ei_decode_pid(in.bytes, &in.at, &caller);
  const int tag = in.at;
  ei_skip_term(in.bytes, &in.at);

  out.index = 0;
  ei_x_encode_version(&out);
  ei_x_encode_tuple_header(&out, 2);
  ei_x_append_buf(&out, in.bytes + tag, in.at - tag);
  serve(in, out);
  ei_send(connection, &caller, out.buff, out.index);
}

void run_node(char* beam, const char* cookie_file, ei_x_buff& out) {
  std::string cookie;
  std::ifstream(cookie_file) >> cookie;
  ei_cnode node;
  in_addr loopback{htonl(INADDR_LOOPBACK)};
  ei_connect_xinit(&node, "127.0.0.1", "by_hand", "by_hand@127.0.0.1", &loopback, cookie.c_str(),
                   1);
  const int connection = ei_connect(&node, beam);

  ei_x_buff in;
  ei_x_new(&in);
  for (erlang_msg message; connection >= 0;) {
    in.index = 0;
    const int received = ei_xreceive_msg(connection, &message, &in);
    if (received == ERL_ERROR) break;
    if (received == ERL_MSG && message.msgtype == ERL_REG_SEND) answer_call(connection, in, out);
  }
  ei_x_free(&in);
}

}  // namespace

int main(int count, char** arguments) {
  ei_init();
  ei_x_buff out;
  ei_x_new(&out);
  if (count == 4) run_node(arguments[2], arguments[3], out);
  else run_port(out);
  ei_x_free(&out);
}
