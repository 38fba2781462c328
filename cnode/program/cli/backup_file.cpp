#include "program/cli/backup_file.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "otp/util/file_descriptor.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kBackupVersion = 3;
constexpr std::uint32_t kMaxBackupTerm = 256u << 20;

}  // namespace

BackupStream::BackupStream(std::string path, std::FILE* file)
    : path_(std::move(path)), file_(file), digest_(EVP_MD_CTX_new()) {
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

Result<std::unique_ptr<BackupWriter>> BackupWriter::create(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored) && !std::filesystem::is_regular_file(path, ignored))
    return Error{path + " is not a regular file"};
  std::string temporary = path + ".XXXXXX";
  const int descriptor = ::mkstemp(temporary.data());
  if (descriptor < 0) return system_error("cannot write " + path);
  std::unique_ptr<BackupWriter> writer(
      new BackupWriter(path, std::move(temporary), ::fdopen(descriptor, "wb")));
  if (!writer->file_) return system_error("cannot write " + path);
  if (auto error = writer->add(tuple(atom("supervisorring_backup"), integer(kBackupVersion))))
    return *error;
  return writer;
}

BackupWriter::~BackupWriter() {
  if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

std::optional<Error> BackupWriter::add(const Term& records) {
  const Bytes bytes = external_form(records);
  const std::uint32_t length = htonl(static_cast<std::uint32_t>(bytes.size()));
  EVP_DigestUpdate(digest_.get(), &length, sizeof(length));
  EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
  if (std::fwrite(&length, sizeof(length), 1, file_.get()) != 1 ||
      std::fwrite(bytes.data(), bytes.size(), 1, file_.get()) != 1)
    return system_error("cannot write " + path_);
  return std::nullopt;
}

std::optional<Error> BackupWriter::finish(const Term& epoch, const Term& kind) {
  if (auto error = add(tuple(atom("end"), epoch, kind))) return error;
  if (auto error = add(digest_so_far())) return error;
  if (std::fflush(file_.get()) != 0 || ::fsync(::fileno(file_.get())) != 0 ||
      ::rename(temporary_.c_str(), path_.c_str()) != 0)
    return system_error("cannot write " + path_);
  temporary_.clear();
  const std::string directory = std::filesystem::absolute(path_).parent_path();
  const FileDescriptor parent(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!parent || ::fsync(parent.get()) != 0) return system_error("cannot sync " + directory);
  return std::nullopt;
}

// ---- reading ---------------------------------------------------------------------------------

Result<BackupReader> BackupReader::open(const std::string& path) {
  std::FILE* const file = std::fopen(path.c_str(), "rbe");
  if (file == nullptr) return system_error("cannot read " + path);
  BackupReader reader(path, file);
  const Result<Term> header = reader.read_term();
  if (!header || !header->is_tagged("supervisorring_backup", 2))
    return Error{path + " is not a file of ringnode backup"};
  reader.version_ = (*header)[1].as_int64().value_or(0);
  if (reader.version_ < 1 || reader.version_ > kBackupVersion)
    return Error{path + " has version " + to_text((*header)[1], 20) +
                 ", and this program knows versions 1 to " + std::to_string(kBackupVersion)};
  return reader;
}

Result<Term> BackupReader::read_term() {
  const Error cut_short{path_ + " is cut short or damaged"};
  std::uint32_t length = 0;
  if (std::fread(&length, sizeof(length), 1, file_.get()) != 1 || ntohl(length) > kMaxBackupTerm)
    return cut_short;
  Bytes bytes(ntohl(length), '\0');
  if (std::fread(bytes.data(), bytes.size(), 1, file_.get()) != 1) return cut_short;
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
  if (std::fgetc(file_.get()) != EOF)
    return Error{path_ + " is damaged: it has bytes after its end"};
  epoch_ = (*term)[1].to_int64();
  return std::optional<Term>();
}

}  // namespace supervisorring
