// What the replicas of the embedded store send to each other. replica.h has the protocol.
#pragma once

#include <variant>

#include "storage/embedded/rows.h"
#include "supervisorring/result.h"

namespace supervisorring::store {

// The number of a view (cluster/views/view.h).
enum class ViewId : std::int64_t { none = 0 };
// Counts the Changes of one writer.
using Round = std::int64_t;

enum class DiskState : std::uint8_t { none, working, failing };

// Sent after a connect, for each new view, and now and then.
struct Status {
  Writer writer = Writer::none;
  ViewId view = ViewId::none;
  CopyState copy_state = CopyState::empty;
  DiskState disk = DiskState::none;
  Clock clock;
  Clock synced;
  bool asks = false;  // for the receiver's Status
  Fence fence;
};

// The sender's own writes. Without any, it only asks for an Ack.
struct Changes {
  Writer writer = Writer::none;
  Round round = 0;
  bool hurries = false;  // the sender waits for the disks
  std::vector<Change> changes;
};

struct Ack {
  Writer writer = Writer::none;  // the receiver
  ViewId view = ViewId::none;    // the last one that the sender has installed
  Round round = 0;
  Sequence synced = 0;
  Clock recent;  // the sender's clock, for the receiver and all who have written in its view
};

// A delta has read the source's table from `start` to `position`.
struct DeltaCursor {
  Position start = Position::none, position = Position::none;
};

// Asks for the next page of what `clock` lacks. The source chooses the kind.
struct Fetch {
  std::int64_t id = 0;
  Clock clock;
  DeltaCursor delta;
  Key snapshot_from;
  bool needs_snapshot = false;
  std::size_t growth = 1;
};

// A page of a snapshot has every record from `from` up to `next`, and one of a delta those that
// have changed. Values that the receiver has seen are left out. In a Page and in a Copy, the side
// rows of a version may be apart, and the source then holds them for FetchRows.
struct Page {
  std::int64_t id = 0;
  bool is_snapshot = false, is_last = false;
  Key from, next;
  DeltaCursor delta;
  std::size_t total = 0;  // the records of a snapshot, or the positions that a delta has left
  Clock clock, horizon;
  std::vector<Record> records;
};

// Asks for a Copy of a record that is damaged here.
struct Repair {
  Key key;
};
struct Copy {
  Record record;
  Clock clock;
};

// The sender is about to write a version with these side rows, and holds them for FetchRows.
struct Offer {
  Key key;
  SideRows rows;
};

// Asks for a page of the rows with that digest, without those that the sender has.
struct FetchRows {
  std::int64_t id = 0;
  std::uint64_t digest = 0;
  RowsWanted wanted;
  std::vector<Checksum> own;  // of the sender's rows in that range
};
struct Rows {
  enum class Outcome : std::uint8_t { read, damaged, unavailable };
  std::int64_t id = 0;
  Outcome outcome = Outcome::unavailable;
  RowsPage page = {};
  // The page also has the first `shared` rows of `own`, except for those at these indexes.
  std::size_t shared = 0;
  std::vector<std::size_t> except = {};
};

// The index of an alternative is its tag on the wire.
using Message =
    std::variant<Status, Changes, Ack, Fetch, Page, Repair, Copy, Offer, FetchRows, Rows>;

std::string encode(const Message&);
// It checks the checksums of the message and of each value.
Result<Message> decode_message(std::string_view);

}  // namespace supervisorring::store
