// What it takes for deleted bytes to leave an SQLite database, and for its files to shrink.
//
// `secure_delete = ON` would log a page of zeros for each freed one, so a deletion would need as
// much space as it frees. `FAST` writes nothing more, but leaves old bytes in four places: in free
// pages, in the write-ahead log, behind the end of a large row, and in the unallocated part of a
// leaf page. sqlite_buffered_log.h clears the last, and these functions deal with the others.
//
// They throw store::DiskError.
#pragma once

#include "otp/util/shared_function.h"
#include "storage/sqlite/sqlite_query.h"

namespace supervisorring::sqlite {

// Tells whether the database has `auto_vacuum = INCREMENTAL`.
bool can_shrink(Connection&);
// Closes the database and atomically replaces it by a compact copy that can shrink. After an error
// the data is as before. `busy` is called several times a second.
// REQUIRES: there is no other connection.
void rewrite_to_shrink(Connection, const SharedFunction<void()>& busy);

// Cuts up to so many free pages off the database. Returns false if more can be cut.
bool release_free_pages(Connection&, std::size_t most);
// Moves all of the write-ahead log into the database, so that the next commit begins it anew.
void checkpoint_whole_log(Connection&);
// Returns how many bytes a row with blobs of that size needs to fill its last overflow page.
std::size_t padding_for(std::size_t blob_bytes, std::size_t page_size);

}  // namespace supervisorring::sqlite
