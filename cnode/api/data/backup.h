// supervisorring:store/1: what `ringnode backup`, `restore` and `remove --force` ask of a member.
//
//   {snapshot, MayBeStale}         {ok, Cursor, consistent | stale}
//   {export, start | Cursor}       {ok, [Record], Cursor | {done, Epoch}, Done, Total}
//   {export, keys}                 as `start`, but each state is {state, Key}, also a damaged one
//   {export_pieces, _}             the same, with the pieces of storage/interface/record_pieces.h
//   {snapshot, Supervisor, Id}     {ok, Cursor} for that state alone, for `ringnode export`
//   {reserve, Epoch}               ok once all later epochs are above it, and until then `wait`
//   {restore, found}               ok once there is a cluster. A new one serves from `resume` on
//   {restore, pause | resume}      ok once all members have stopped or resumed their deliveries
//   {restore, {stop_servers, Of}}  ok once they begin to stop. Of is [], [Sup] or [Sup, Id]
//   {import, [Record], Overwrite}  {ok, Skipped} once the members have acknowledged the others
//   {import_listing, _, _}         the same, with the positions of the skipped ones, from 0
//   {begin_import, Number, Record, Overwrite}    ok or skipped. The record has no side rows
//   {import_rows, Number, Piece}   the same. The last piece writes the state
//   {erase, [Key]}                 as `import`. These states are removed, as if by an overwrite
//   {deliveries, pause | resume}   ok, see api/data/delivery_pause.h
//   {restore, quiet}               ok once that pause has taken effect on all members
//   {read, Supervisor, Id}         as Store::read(), for `ringnode show`
//   {read_with_rows, Supervisor, Id}    the same with the lazy rows
//   {delete, Supervisor, Id}       ok, for a child of a supervisor that no member runs
//   {delete_all, Supervisor, [Id]} the same for all of them, or `runs` if a member may run it
//   {messages, Supervisor, _}      see api/data/message_requests.h
//   restart_stale                  ok. Instances whose state was imported start again from it
//   {restore, view}                {ok, View}, which is to be asked before restart_stale
//   {restore, {settle, View}}      ok once those instances have ended on all members
//   {restore, start}               ok once all members have started their children
//   {remove, Node}                 ok. The node is no member and no voter, without a quorum
//
// storage/interface/backup_record.h has the formats of a Record. All states come first. Any answer
// may be {error, Text}. `snapshot`, `begin_import`, `restore` and `delete_all` may answer
// {wait, Text}, and can then be repeated. Timers and messages are imported only between
// {restore, pause} and {restore, resume}, since one could create a target that a later page has.
#pragma once

#include "cluster/gossip/ring_view.h"
#include "otp/node/node.h"
#include "placement/membership/view_driver.h"
#include "storage/stores.h"

namespace supervisorring {

class BackupSteps;
class DeliveryPause;
class Dispatcher;
class UnownedData;

struct BackupParts {
  const RingView& ring;
  ClusterIdentity& identity;
  ViewDriver& views;
  Stores& stores;
  const Supervisors& supervisors;
  Dispatcher& dispatcher;
  UnownedData& unowned;
  DeliveryPause& pause;
};
void define_backup(Node&, BackupSteps&);

}  // namespace supervisorring
