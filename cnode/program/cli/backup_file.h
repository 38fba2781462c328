// The file of `ringnode backup`: a sequence of external terms, each behind its length in 4 bytes.
//
//   {supervisorring_backup, Version}
//   [Record], any number of times. storage/interface/backup_record.h has the records
//   {'end', Epoch, consistent | uncoordinated | stale | import}
//   Sha256, the digest of all bytes before it
//
// Versions 1 and 2 end with {'end', Epoch, Sha256} instead. The kind `import` is that of the files
// which erl/api/supervisorring_import.erl writes.
#pragma once

#include <openssl/evp.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "program/cli/command_files.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

class BackupStream {
 protected:
  BackupStream();
  Term digest_so_far() const;

  struct Release {
    void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  };
  std::unique_ptr<EVP_MD_CTX, Release> digest_;
};

// Its functions throw as those of the file do.
class BackupWriter : BackupStream {
 public:
  explicit BackupWriter(OutputFile&);

  void add(const Term& records);
  void finish(const Term& epoch, const Term& kind);

 private:
  OutputFile& file_;
};

class BackupReader : BackupStream {
 public:
  // Reads from the start of the file, which has to outlive the reader.
  static Result<BackupReader> open(const InputFile&);

  // Returns the next list of records, or nullopt at the end, whose digest has then been checked.
  Result<std::optional<Term>> next();
  std::int64_t epoch() const { return epoch_; }  // once the end has been read
  const Term& kind() const { return kind_; }     // the same, and [] before version 3

 private:
  explicit BackupReader(const InputFile& file) : path_(file.name), file_(file.stream.get()) {}
  Result<Term> read_term();

  std::string path_;
  std::FILE* file_;
  std::int64_t version_ = 0, epoch_ = 0;
  Term kind_;
};

}  // namespace supervisorring
