#include "program/cli/backup_file.h"

#include <arpa/inet.h>

#include <array>
#include <cstdio>

#include "otp/util/file_descriptor.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kBackupVersion = 3;
constexpr std::uint32_t kMaxBackupTerm = 256u << 20;

std::string what_it_is_instead(const InputFile& file) {
  std::FILE* const stream = file.stream.get();
  if (std::fseek(stream, 0, SEEK_SET) != 0 || std::fgetc(stream) == EOF) return " is empty";
  return " is not a file of ringnode backup. If it is compressed, unpack it into a pipe, as in "
         "zcat FILE | ringnode restore -";
}

}  // namespace

BackupStream::BackupStream() : digest_(EVP_MD_CTX_new()) {
  EVP_DigestInit_ex(digest_.get(), EVP_sha256(), nullptr);
}

Term BackupStream::digest_so_far() const {
  const std::unique_ptr<EVP_MD_CTX, Release> copy(EVP_MD_CTX_new());
  std::array<unsigned char, EVP_MAX_MD_SIZE> bytes{};
  unsigned size = 0;
  EVP_MD_CTX_copy_ex(copy.get(), digest_.get());
  EVP_DigestFinal_ex(copy.get(), bytes.data(), &size);
  return Term::binary(std::string(bytes.begin(), bytes.begin() + size));
}

// ---- writing ---------------------------------------------------------------------------------

BackupWriter::BackupWriter(OutputFile& file) : file_(file) {
  add(tuple(atom("supervisorring_backup"), integer(kBackupVersion)));
}

void BackupWriter::add(const Term& records) {
  const Bytes bytes = external_form(records);
  const std::uint32_t length = htonl(static_cast<std::uint32_t>(bytes.size()));
  EVP_DigestUpdate(digest_.get(), &length, sizeof(length));
  EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
  file_.write({reinterpret_cast<const char*>(&length), sizeof(length)});
  file_.write(bytes);
}

void BackupWriter::finish(const Term& epoch, const Term& kind) {
  add(tuple(atom("end"), epoch, kind));
  add(digest_so_far());
  file_.finish();
}

// ---- reading ---------------------------------------------------------------------------------

Result<BackupReader> BackupReader::open(const InputFile& file) {
  const std::string& path = file.name;
  if (std::fseek(file.stream.get(), 0, SEEK_SET) != 0) return system_error("cannot read " + path);
  BackupReader reader(file);
  const Result<Term> header = reader.read_term();
  if (!header || !header->is_tagged("supervisorring_backup", 2))
    return Error{path + what_it_is_instead(file)};
  reader.version_ = (*header)[1].as_int64().value_or(0);
  if (reader.version_ < 1 || reader.version_ > kBackupVersion)
    return Error{path + " has version " + to_text((*header)[1], 20) +
                 ", and this program knows versions 1 to " + std::to_string(kBackupVersion)};
  return reader;
}

Result<Term> BackupReader::read_term() {
  const Error cut_short{path_ + " is cut short or damaged"};
  std::uint32_t length = 0;
  const std::size_t most = version_ == 0 ? kHeaderBytes : kMaxBackupTerm;
  if (std::fread(&length, sizeof(length), 1, file_) != 1 || ntohl(length) > most) return cut_short;
  Bytes bytes(ntohl(length), '\0');
  if (std::fread(bytes.data(), bytes.size(), 1, file_) != 1) return cut_short;
  EVP_DigestUpdate(digest_.get(), &length, sizeof(length));
  EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
  const Result<Term> term = decode_whole(bytes);
  return term ? term : Error{path_ + " is damaged: " + term.error()};
}

Result<std::optional<Term>> BackupReader::next() {
  Term digest = digest_so_far();
  const Result<Term> term = read_term();
  if (!term) return Error{term.error()};
  if (term->is_proper_list()) return std::optional(*term);
  const Error wrong{path_ + " is damaged: its checksum is wrong"};
  if (!term->is_tagged("end", 3) || !(*term)[1].is_int64()) return wrong;
  Result<Term> stored = (*term)[2];
  if (version_ >= 3) {
    kind_ = (*term)[2];
    digest = digest_so_far();
    stored = read_term();
  }
  if (!stored) return Error{stored.error()};
  if (*stored != digest) return wrong;
  if (std::fgetc(file_) != EOF) return Error{path_ + " is damaged: it has bytes after its end"};
  epoch_ = (*term)[1].to_int64();
  return std::optional<Term>();
}

}  // namespace supervisorring
