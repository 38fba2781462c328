// How many side rows get into one write: they go into a draft page by page, at the pace of the
// disk, and the other members fetch that before the write is made.
//
// An activation and `delete_rows` can change all rows of a server at once. Other servers do not
// wait for such a *long write*. The pieces of an imported record go into a draft too.
#pragma once

#include <string>

#include "otp/util/shared_function.h"
#include "storage/checkpoints/replica_driver.h"

namespace supervisorring {

// Gives the page that begins at a name, at once or later.
using RowsAnswer = SharedFunction<void(ProcessContext&, Result<store::RowsPage>)>;
using RowSource = SharedFunction<void(ProcessContext&, const std::string& from, RowsAnswer)>;

// Answers ok when the next page may follow. After the last one, the draft is ready to be written.
void append_to_draft(ProcessContext&, ReplicaDriver&, const store::HeldRowsPtr& draft,
                     const store::RowsPage&, const StoreAnswer&);
// Appends all pages of the source from that name on.
void fill_draft(ProcessContext&, ReplicaDriver&, const store::HeldRowsPtr& draft, const RowSource&,
                const StoreAnswer&, const std::string& from = {});

// Returns the rows of `base`, which may be null, as they are after the edits.
RowSource edited_rows(const ReplicaDriver&, store::HeldRowsPtr base, store::SideRowEdits);

}  // namespace supervisorring
