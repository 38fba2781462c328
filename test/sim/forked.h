// Forked: runs work in child processes, several at once, that share what was made before them.
//
// run() each piece of work, then finish(). A child is a copy of this process, and nobody else sees
// what it changes. It ends without destructors, which would take longer than the life of a great
// cluster. A child that is ended by a signal has failed.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "otp/util/shared_function.h"

namespace supervisorring::sim {

class Forked {
 public:
  // What a child found out, and whether that is good.
  struct Told {
    std::string text;
    bool good;
  };

  explicit Forked(std::size_t at_once) : at_once_(at_once) {}
  ~Forked() { finish(); }
  Forked(const Forked&) = delete;
  Forked& operator=(const Forked&) = delete;

  // Waits until fewer than `at_once` children live. The child prints its text in one piece.
  // `if_killed` is printed if a signal ends it, before the signal's name.
  void run(std::string if_killed, const SharedFunction<Told()>& work);
  // Waits until all have ended, and says how many have failed.
  std::uint64_t finish();

 private:
  void wait_for_one();

  const std::size_t at_once_;
  std::map<pid_t, std::string> living_;  // by process: its `if_killed`
  std::uint64_t failed_ = 0;
};

// What `work` answers in a child of its own; nullopt: the child ended without an answer.
std::optional<std::uint64_t> ask_child(const SharedFunction<std::uint64_t()>& work);

}  // namespace supervisorring::sim
