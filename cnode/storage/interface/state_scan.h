// StateScan: reads many saved states page by page, whatever the backend. It claims nothing.
//
// The first cursor is `start`, and the last page has `done`. A scan keeps nothing between two
// pages, so any member can continue it. A state that exists throughout comes exactly once, but the
// pages are no snapshot. An answer comes in any process, at once or later.
#pragma once

#include <cstddef>

#include "cluster/member/store_result.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class StateScan {
 public:
  // A page holds up the node's thread for some milliseconds. Its last state may exceed the bytes.
  static constexpr std::size_t kPageStates = 1'000, kPageBytes = 1 << 20;

  virtual ~StateScan() = default;

  // Answers {ok, [{Id, Bytes | {error, Text}}], NextCursor | done}, or an error. With `if_marked`,
  // an empty binary may stand for bytes that have no mark of deletion.
  enum class Contents : bool { all, if_marked };
  virtual void read(ProcessContext&, const Term& supervisor, const Term& cursor, Contents,
                    StoreAnswer) = 0;

  // Answers {ok, [Supervisor], NextCursor | done} with one element for each state of the wanted
  // supervisors, or an error. It may lag behind the latest writes.
  using Wanted = SharedFunction<bool(const Term& supervisor)>;
  virtual void list_owners(ProcessContext&, const Wanted&, const Term& cursor, StoreAnswer) = 0;
};

}  // namespace supervisorring
