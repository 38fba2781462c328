// An SQLite VFS that gathers consecutive writes to the write-ahead log.
//
// SQLite makes two system calls for each page that it logs. This VFS makes one for about thirty
// pages, and is otherwise the default one.
#pragma once

namespace supervisorring::sqlite {

// Returns the name of the VFS. REQUIRES: the connection commits with `synchronous = FULL`, because
// other connections find the pages in the file only after the sync.
const char* buffered_log_vfs();

}  // namespace supervisorring::sqlite
