// Store: where the children's checkpoints and epochs are kept, whatever the backend.
//
// An instance claims a part of its child's state by restore(), or by its first save(). A save is
// conditional: it is refused once another instance has replaced this one. store_result.h has the
// errors, which tell "not written" from "unknown".
//
// A state is bytes in the external term format, which its instance has encoded. Its side rows
// (storage/interface/types.h) are written, restored, backed up and deleted together with it. Only
// the lazy ones among them are not restored, but read when the instance asks for them.
//
// It is used on the node's thread only. An answer comes in any process, at once or later.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "cluster/member/server_write.h"
#include "cluster/member/store_result.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "storage/interface/keys.h"
#include "storage/interface/saved_states.h"

namespace supervisorring {

// What an instance is to its child.
enum class Role : std::uint8_t {
  holder,
  candidate,  // its saves are written when it becomes the holder
  retired,    // it has been handed off
};

// The child is started because the list of dynamic children names it.
enum class Listed : bool { no, yes };

// It is below the timeouts of the commands that read a state.
inline constexpr Duration kReadTimeout = std::chrono::seconds(2);

// What one write changes, all of it or nothing.
struct Commit {
  store::Value state;
  store::SideRowEdits edits = {};
  bool erases_lazy_rows = false;  // all of them, before the edits

  // No ordinary callback changes so many rows. Such a write must not hold up those of other
  // children, so its instance makes no other before the answer.
  bool is_long() const { return edits.erase.size() + edits.put.size() > 33'000; }
  // Makes this one stand for both.
  void append(Commit later);
};

struct BackupRecord;

// Exports and Imports: the two halves of a Store's backups, whoever holds the children.
//
// api/data/backup.h has the answers, which come in any process, at once or later.
class Exports {
 public:
  using Answer = StoreAnswer;
  virtual ~Exports() = default;

  // `local` is for a member without a quorum, and reads whatever it has.
  enum class Reads : bool { committed, local };
  // Answers {ok, Cursor}, from which the pages show one instant, or {wait, Text}, or an error.
  virtual void open_snapshot(ProcessContext&, Reads, Answer) = 0;
  // The same for a snapshot that has only the whole state of that child.
  virtual void open_state(ProcessContext&, const ChildKey&, Answer) = 0;
  // A page may have the pieces of record_pieces.h.
  virtual void export_page(ProcessContext&, const Term& cursor, Answer) = 0;
};

class Imports {
 public:
  using Answer = StoreAnswer;
  virtual ~Imports() = default;

  enum class Overwrite : bool { no, yes };
  virtual void reserve_epochs(ProcessContext&, Epoch, Answer) = 0;
  // Answers as `import_listing` does. The spec of a child that exists stays, and a blank record
  // (blank_record.h) need not.
  virtual void import(ProcessContext&, std::span<const BackupRecord>, Overwrite, Answer) = 0;
  virtual std::size_t max_records_per_import() const { return SIZE_MAX; }

  // These import one state in pieces, of which none takes effect before the last.
  enum class ImportId : std::int64_t {};
  virtual void begin_import(ProcessContext&, ImportId, const BackupRecord&, Overwrite, Answer) = 0;
  virtual void import_rows(ProcessContext&, ImportId, const store::RowsPage&, Answer) = 0;
};

class Store {
 public:
  using Answer = StoreAnswer;
  virtual ~Store() = default;

  // ---- for a child's instance. `part` is an atom, or [] for the whole state --------------------
  // Waits until may_have() can be sure, and answers {ok, Boolean}. It claims nothing.
  virtual void look(ProcessContext&, const ChildKey&, Role, Answer) = 0;
  // Answers {ok, {Bytes, [SideRow]}}, {ok, []} if nothing was saved, or an error.
  virtual void restore(ProcessContext&, const ChildKey&, Role, const Term& part, Answer) = 0;
  // Answers {ok, [SideRow]} with lazy rows of the whole state, in the order of their names.
  virtual void read_rows(ProcessContext&, const ChildKey&, Role, const store::RowQuery&,
                         Answer) = 0;
  // Answers ok or an error.
  virtual void commit(ProcessContext&, const ChildKey&, Role, const Term& part, Commit, Answer) = 0;
  // Answers {ok, Epoch} with an epoch above all of the child's, or an error.
  virtual void claim_epoch(ProcessContext&, const ChildKey&, Role, Answer) = 0;

  // ---- for the supervisor --------------------------------------------------------------------
  // False: a start has to wait for admit(), which answers ok or an error.
  virtual bool may_start(const ChildKey&) const { return true; }
  virtual void admit(ProcessContext& context, const ChildKey&, Listed, Answer then) {
    then(context, StoreResult::ok());
  }
  // The supervisor's table has changed after that count of its recent_changes(), or is gone.
  virtual void follow(ProcessContext&, const Term& /*supervisor*/, std::uint64_t /*since*/) {}
  // Tells whether a new instance has to wait for restore(), since something may have been saved.
  virtual bool may_have(const ChildKey&) const = 0;
  // A new instance starts. A shadow is a candidate that restores a state that has diverged.
  virtual void begin(const ChildKey&, Role, bool shadow = false) = 0;
  virtual void end(const ChildKey&, Role) = 0;
  // The candidate becomes the holder. `lineage` and `claim` are as SavedStates gives them. The
  // former is [] if the candidate has only what it has restored.
  virtual void adopt(ProcessContext&, const ChildKey&, const Term& lineage, const Term& claim) = 0;
  // The child is deleted. Answers ok or an error.
  virtual void remove(ProcessContext&, const ChildKey&, Answer) = 0;
  // The child's instance on this member has ended for good. What a later one has saved stays.
  virtual void remove_ended(ProcessContext& context, const ChildKey& child) {
    remove(context, child, [](ProcessContext&, const StoreResult&) {});
  }
  // Reads the whole state on any member, and claims nothing. It answers as restore() does.
  virtual void read(ProcessContext&, const ChildKey&, store::WithLazyRows, Answer) = 0;
  void read(ProcessContext& context, const ChildKey& child, Answer then) {
    read(context, child, store::WithLazyRows::no, std::move(then));
  }

  // ---- for the dispatcher ---------------------------------------------------------------------
  struct Due {
    store::DueRow row;  // Its key is the backend's own.
    ChildKey child;     // Both fields are [] if the key cannot be read.
  };
  using DuePage = SharedFunction<void(ProcessContext&, const Result<std::vector<Due>>&)>;
  // Lists at most `count` side rows that follow `after` and are due by then. They are only hints:
  // the list may lag, and may have rows that never commit.
  virtual void due(ProcessContext&, store::DueTime until, const store::DueRow& after,
                   std::size_t count, DuePage) = 0;
  // Answers ok once due() lists all that a read could have shown by now, or an error.
  virtual void await_due(ProcessContext& context, Answer then) { then(context, StoreResult::ok()); }

  // ---- for backups ------------------------------------------------------------------------------
  virtual Exports& exports() = 0;
  virtual Imports& imports() = 0;

  // ---- for a store in which states can diverge -------------------------------------------------
  // The holder has merged the states that `lineage` names.
  virtual void absorb(const ChildKey&, const Term& /*lineage*/) {}
  // Removes the states that `lineage` names, where another one has diverged from them.
  virtual void discard(ProcessContext&, const ChildKey&, const Term& /*lineage*/) {}
  // Returns the whole state that a shadow would restore, as {State}, or [] if there is none.
  virtual Result<Term> diverged_state(const ChildKey&) { return Term(); }

  // Returns the store as the child manager of that supervisor sees it.
  virtual std::unique_ptr<SavedStates> states_of(const Term& supervisor) = 0;
};

Result<Term> decode_state(BytesView);

// Takes the edits of a ServerWrite.
Commit commit_of(BytesView state, store::SideRowEdits);
// A query is {names, [Name]} or {first | last, Count, From, End}. Anything else gives nullopt.
std::optional<store::RowQuery> row_query_in(const Term&);

}  // namespace supervisorring
