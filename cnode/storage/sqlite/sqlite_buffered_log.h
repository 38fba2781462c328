// An SQLite VFS that gathers consecutive writes to the write-ahead log.
//
// SQLite makes two system calls for each page that it logs. This VFS makes one for about thirty
// pages. It also zeroes the unallocated part of each table leaf that it writes to the database,
// where SQLite leaves copies of the rows that it has moved, and it repeats a read that fails.
// Otherwise it is the default one.
#pragma once

namespace supervisorring::sqlite {

// Run this before writing. Other pages may begin with a page number, whose first byte must stay
// below the type of a table leaf. The limit is 1.7 TB with pages of 8 KiB.
inline constexpr const char* kPageLimit = "PRAGMA max_page_count = 0x0cffffff";

// Returns the name of the VFS. REQUIRES: the connection commits with `synchronous = FULL`, because
// other connections find the pages in the file only after the sync.
const char* buffered_log_vfs();

}  // namespace supervisorring::sqlite
