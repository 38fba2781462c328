// supervisorring:reload(Generation) ends the port program of that generation without losing a
// write, so that the next one loads new C++ workers.
//
// The BEAM repeats an open request to the next program, which answers `ok`. A program that would
// lose saved states goes on, and answers {error, Text}.
//
// The program flushes its store and sends {halt, 0, <<"reload">>}. The BEAM starts the next one as
// soon as it has exited.
#pragma once

#include <cstdint>
#include <functional>

#include "otp/node/node.h"
#include "placement/watches/disk_watch.h"

namespace supervisorring {

struct ReloadParts {
  std::uint64_t generation;  // of this program
  const RingView& ring;
  Stores& stores;
  DiskWatch& disk;
  std::function<void()> flush;  // It blocks until the disk has all writes.
};

void define_reload(Node&, const ReloadParts&);

}  // namespace supervisorring
