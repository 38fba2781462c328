// The file of `ringnode backup`: a sequence of external terms, each behind its length in 4 bytes.
//
//   {supervisorring_backup, Version}
//   [Record], any number of times. storage/interface/backup_record.h has the records
//   {'end', Epoch, consistent | uncoordinated | stale}
//   Sha256, the digest of all bytes before it
//
// Versions 1 and 2 end with {'end', Epoch, Sha256} instead.
#pragma once

#include <openssl/evp.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

class BackupStream {
 protected:
  BackupStream(std::string path, std::FILE* file);
  Term digest_so_far() const;

  struct Release {
    void operator()(std::FILE* file) const { (void)std::fclose(file); }
    void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  };
  std::string path_;
  std::unique_ptr<std::FILE, Release> file_;
  std::unique_ptr<EVP_MD_CTX, Release> digest_;
};

// The file appears under its name only when it is whole and synced. Only its owner may read it.
class BackupWriter : BackupStream {
 public:
  static Result<std::unique_ptr<BackupWriter>> create(const std::string& path);
  BackupWriter(const BackupWriter&) = delete;
  BackupWriter& operator=(const BackupWriter&) = delete;
  ~BackupWriter();

  std::optional<Error> add(const Term& records);
  std::optional<Error> finish(const Term& epoch, const Term& kind);

 private:
  BackupWriter(const std::string& path, std::string temporary, std::FILE* file)
      : BackupStream(path, file), temporary_(std::move(temporary)) {}
  std::string temporary_;  // empty once it is renamed
};

class BackupReader : BackupStream {
 public:
  static Result<BackupReader> open(const std::string& path);

  // Returns the next list of records, or nullopt at the end, whose digest has then been checked.
  Result<std::optional<Term>> next();
  std::int64_t epoch() const { return epoch_; }  // once the end has been read
  const Term& kind() const { return kind_; }     // the same, and [] before version 3

 private:
  using BackupStream::BackupStream;
  Result<Term> read_term();
  std::int64_t version_ = 0, epoch_ = 0;
  Term kind_;
};

}  // namespace supervisorring
