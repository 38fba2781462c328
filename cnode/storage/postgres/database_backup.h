// DatabaseBackup: exports the states and child specs in PostgreSQL, and imports them.
//
// A snapshot and an import in pieces each need the connection `backup` for themselves. All pages of
// a snapshot come from one `repeatable read` transaction. The cursor names it, so a lost connection
// fails the backup.
//
// The pieces of a record go into one transaction. If a backup is using that connection, the record
// goes whole over the connection for scans, since the member's own has to renew the lease.
#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "otp/util/shared_function.h"
#include "storage/interface/store.h"
#include "storage/postgres/keys.h"
#include "storage/postgres/session.h"

namespace supervisorring {

class DatabaseBackup final : public Exports, public Imports {
 public:
  using Answer = StoreAnswer;
  // Reads the rows of the children again that an import has changed.
  using Refresh = SharedFunction<void(ProcessContext&, const std::vector<postgres::RowKey>&)>;

  DatabaseBackup(postgres::Session& session, postgres::Session& scans, postgres::Session& backup,
                 Refresh refresh)
      : session_(session), scans_(scans), backup_(backup), refresh_(std::move(refresh)) {}

  void open_snapshot(ProcessContext& context, Reads, Answer then) override {
    open(context, std::nullopt, std::move(then));
  }
  void open_state(ProcessContext& context, const ChildKey& child, Answer then) override {
    open(context, child, std::move(then));
  }
  void export_page(ProcessContext&, const Term& position, Answer) override;
  void reserve_epochs(ProcessContext&, Epoch, Answer) override;
  void import(ProcessContext&, std::span<const BackupRecord>, Overwrite, Answer) override;
  // A transaction holds up the member's saves and the renewal of its lease. One that outlasted the
  // lease would be aborted and repeated for ever.
  std::size_t max_records_per_import() const override { return 100; }
  void begin_import(ProcessContext&, ImportId, const BackupRecord&, Overwrite, Answer) override;
  void import_rows(ProcessContext&, ImportId, const store::RowsPage&, Answer) override;

 private:
  struct OpenImport {
    ImportId id;
    store::Key key;
  };

  // Returns false if it has answered that the connection is in use.
  bool take_connection(ProcessContext&, postgres::Session::Access, const Answer&);
  void open(ProcessContext&, const std::optional<ChildKey>& only, Answer);
  void import_new_states(ProcessContext&, std::span<const BackupRecord>, Answer);
  void submit(ProcessContext&, postgres::Session&, postgres::Request, Answer);

  postgres::Session& session_;
  postgres::Session& scans_;
  postgres::Session& backup_;
  Refresh refresh_;
  // It is set only between two pieces, so none can follow one that has failed.
  std::optional<OpenImport> open_import_;
};

}  // namespace supervisorring
