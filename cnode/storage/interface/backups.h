// Exports and Imports: the two halves of a Store's backups, whoever holds the children.
//
// api/data/backup.h has the answers, which come in any process, at once or later.
#pragma once

#include <cstdint>
#include <span>

#include "cluster/member/store_result.h"
#include "storage/interface/keys.h"

namespace supervisorring {

struct BackupRecord;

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

}  // namespace supervisorring
