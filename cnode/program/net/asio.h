// Boost.Asio as program/ uses it: header-only, without its deprecated names.
#pragma once

#include <boost/asio/buffer.hpp>
#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>

namespace supervisorring {
namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
}  // namespace supervisorring
