// BusyConnections: the few connections that bring much, read without asking the io_context.
//
// Asking it costs three system calls and often a sleep. For each batch the driver calls
// begin_batch(), reads by look() or else through the io_context, and calls end_batch(). What these
// do beyond plain reading they do only as long as it pays.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "program/net/tcp_connection.h"

namespace supervisorring {

class BusyConnections {
 public:
  void begin_batch() { batch_bytes_ = 0; }
  // Reads them until something comes. False: nothing did, or others have to be read, too.
  // `interrupted`: set when the thread is wanted elsewhere.
  bool look(const std::atomic<bool>& interrupted);
  // Pauses where many callers send small packets: then more are read at once, and their answers
  // share one write.
  void end_batch();

  void count(std::size_t bytes) { batch_bytes_ += bytes; }  // that came in this batch
  bool has_room_for(ConnectionId id) const;                 // false also when it is there
  void add(std::shared_ptr<TcpConnection> connection) { busy_.push_back(std::move(connection)); }
  void remove(ConnectionId id);
  void clear() { busy_.clear(); }

 private:
  // Something worth doing as long as it paid lately. When it did not, it is tried now and then.
  class Habit {
   public:
    bool now();
    void paid(bool did);

   private:
    int credit_ = 0;
    unsigned refusals_ = 0;
  };

  void read();
  void gather();

  std::vector<std::shared_ptr<TcpConnection>> busy_;  // of this batch or the one before
  std::size_t batch_bytes_ = 0;
  unsigned looks_ = 0;
  Habit looking_, gathering_;
};

}  // namespace supervisorring
