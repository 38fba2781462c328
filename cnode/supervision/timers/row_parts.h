// The parts of the terms in a MessageRow, by name. docs/internals/messages.md has their format.
#pragma once

#include "storage/interface/keys.h"
#include "worker/server/message_rows.h"

namespace supervisorring {

inline ChildKey key_of_server(const Term& server) { return {server[0], server[1]}; }

struct RowId {
  Term origin, counter;
};
inline RowId id_of_row(const MessageRow& row) { return {row.id[0], row.id[1]}; }

// Each of these requires a row of its kind.
inline const Term& name_of_timer(const MessageRow& row) { return row.queue[1]; }
inline const Term& target_of_message(const MessageRow& row) { return row.queue[1]; }

struct ReceiptKey {
  Term sender, origin;

  static ReceiptKey of(const MessageRow& receipt) {
    const Term& key = receipt.queue[1];
    return {key[0], key[1]};
  }
  Term queue() const { return tuple(atom("receipt"), tuple(sender, origin)); }
};

}  // namespace supervisorring
