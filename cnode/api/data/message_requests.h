// What operators ask about timers and messages, by supervisorring:store({messages, Sup, Request}).
//
//   {list, Id}                     {ok, [Entry]}
//   {list_redacted, Id}            the same, with each message and reason as redacted text
//   {dead | overdue, Cursor}       {ok, [Id], NextCursor | done}, of the servers that have such
//                                  rows. The first cursor is `start`, and an id may come again.
//   {retry | drop, Id, Number}     ok
//   {retry_dead | drop_dead, Id}   ok, for all dead letters of the server
//   {drop_all, Id}                 ok, for all that `list` shows
//
// Any may answer {error, Text}. An Entry is as erl/api/supervisorring_messages.erl describes it,
// but its message is in the external format.
#pragma once

#include "otp/node/node.h"
#include "storage/interface/store.h"

namespace supervisorring {

class Dispatcher;
class UnownedData;

struct MessageRequestParts {
  Dispatcher& dispatcher;
  Store& store;
  UnownedData& unowned;
};
void serve_message_request(ProcessContext&, const MessageRequestParts&, const Term& supervisor,
                           const Term& request, const RpcDone&);

}  // namespace supervisorring
