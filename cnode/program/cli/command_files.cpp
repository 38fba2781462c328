#include "program/cli/command_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "otp/util/file_descriptor.h"
#include "program/cli/admin_client.h"

namespace supervisorring {
namespace {

bool names_standard_output(const std::string& path) {
  struct stat named {};
  struct stat output {};
  return path == "-" ||
         (::stat(path.c_str(), &named) == 0 && ::fstat(STDOUT_FILENO, &output) == 0 &&
          named.st_dev == output.st_dev && named.st_ino == output.st_ino);
}

// Takes the descriptor, which may be that of a failed call.
OwnedStream stream_of(int descriptor, const char* mode) {
  return OwnedStream(descriptor < 0 ? nullptr : ::fdopen(descriptor, mode));
}

Result<InputFile> copy_of_pipe(const InputFile& pipe, HeaderCheck check) {
  std::error_code unusable;
  const std::string directory = std::filesystem::temp_directory_path(unusable);
  if (unusable) return Error{"cannot copy " + pipe.name + " to TMPDIR: " + unusable.message()};

  const std::string failure = "cannot copy " + pipe.name + " to " + directory + " (TMPDIR)";
  std::string path = directory + "/ringnode.XXXXXX";
  InputFile copy{pipe.name, stream_of(::mkstemp(path.data()), "w+b")};
  if (!copy.stream) return system_error(failure);
  ::unlink(path.c_str());

  std::array<char, 1 << 16> buffer{};
  const auto append = [&, from = pipe.stream.get(),
                       to = copy.stream.get()](std::size_t most) -> std::optional<Error> {
    const std::size_t size = std::fread(buffer.data(), 1, most, from);
    if (std::ferror(from) != 0) return system_error("cannot read " + pipe.name);
    if (std::fseek(to, 0, SEEK_END) != 0 || std::fwrite(buffer.data(), 1, size, to) != size ||
        std::fflush(to) != 0)
      return system_error(failure);
    return std::nullopt;
  };

  std::optional<Error> error = append(kHeaderBytes);
  if (!error) error = check(copy);
  while (!error && std::feof(pipe.stream.get()) == 0) error = append(buffer.size());
  if (error) return *std::move(error);
  return copy;
}

}  // namespace

OutputFile::OutputFile(const std::string& path)
    : is_standard_output_(names_standard_output(path)),
      name_(is_standard_output_ ? "standard output" : path) {
  std::signal(SIGXFSZ, SIG_IGN);  // The write fails instead, and the temporary file is removed.
  struct stat found {};
  if (is_standard_output_) stream_ = stream_of(::dup(STDOUT_FILENO), "wb");
  else if (path.empty() || (::stat(path.c_str(), &found) == 0 && !S_ISREG(found.st_mode)))
    stream_ = stream_of(::open(path.c_str(), O_WRONLY | O_CLOEXEC), "wb");
  else stream_ = stream_of(create_temporary(path), "wb");
  if (!stream_) fail();
}

OutputFile::~OutputFile() {
  if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

// A symbolic link stays, and the file behind it is replaced.
int OutputFile::create_temporary(const std::string& path) {
  std::error_code is_new;
  target_ = std::filesystem::canonical(path, is_new);
  if (is_new) target_ = path;
  temporary_ = target_ + ".XXXXXX";
  return ::mkstemp(temporary_.data());
}

void OutputFile::fail() const {
  throw admin::Refusal{ExitStatus::data_dir, system_error("cannot write " + name_).text};
}

bool OutputFile::is_terminal() const { return ::isatty(::fileno(stream_.get())) == 1; }

void OutputFile::write(std::string_view bytes) {
  if (std::fwrite(bytes.data(), 1, bytes.size(), stream_.get()) != bytes.size()) fail();
}

void OutputFile::finish() {
  if (std::fflush(stream_.get()) != 0) fail();
  if (temporary_.empty()) return;
  if (::fsync(::fileno(stream_.get())) != 0 || ::rename(temporary_.c_str(), target_.c_str()) != 0)
    fail();
  temporary_.clear();
  const std::string directory = std::filesystem::absolute(target_).parent_path();
  const FileDescriptor parent(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!parent || ::fsync(parent.get()) != 0) fail();
}

Result<InputFile> open_rereadable(const std::string& path, HeaderCheck check) {
  const bool is_standard = path == "-";
  const int descriptor =
      is_standard ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  InputFile file{is_standard ? "standard input" : path, stream_of(descriptor, "rb")};
  struct stat found {};
  if (descriptor < 0 || !file.stream || ::fstat(descriptor, &found) != 0)
    return system_error("cannot read " + file.name);
  if (S_ISCHR(found.st_mode))
    return Error{file.name + " is a terminal or a device: expected a file or a pipe"};
  if (!S_ISREG(found.st_mode)) return copy_of_pipe(file, check);
  return file;
}

void reserve_standard_streams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(stream, F_GETFD) < 0)
      (void)::open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

}  // namespace supervisorring
