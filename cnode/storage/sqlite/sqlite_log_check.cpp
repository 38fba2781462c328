#include "storage/sqlite/sqlite_log_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <string_view>

#include "otp/util/file_descriptor.h"

namespace supervisorring::sqlite {
namespace {

using LogChecksum = std::array<std::uint32_t, 2>;

// The sizes of the three headers, and the offsets of their fields.
struct LogHeader {
  static constexpr std::size_t kSize = 32, kPageSize = 8, kSalt = 16, kChecksum = 24;
};
struct FrameHeader {
  static constexpr std::size_t kSize = 24, kCommit = 4, kSalt = 8, kChecksum = 16;
};
struct IndexHeader {
  static constexpr std::size_t kSize = 48, kFrames = 16, kSalt = 32, kChecksum = 40;
  // It follows the two copies of the header.
  static constexpr std::size_t kBackfilled = 2 * kSize;
};
constexpr std::size_t kSaltSize = 8, kLargestPage = 65'536;
constexpr std::uint32_t kLogMagic = 0x377f'0682;  // The lowest bit is set for big-endian checksums.

std::uint32_t word_at(std::string_view bytes, std::size_t at,
                      std::endian order = std::endian::big) {
  std::uint32_t word = 0;
  std::memcpy(&word, &bytes[at], sizeof word);
  return order == std::endian::native ? word : std::byteswap(word);
}

LogChecksum checksum_at(std::string_view bytes, std::size_t at,
                        std::endian order = std::endian::big) {
  return {word_at(bytes, at, order), word_at(bytes, at + 4, order)};
}

LogChecksum continued(LogChecksum sum, std::string_view bytes, std::endian order) {
  for (std::size_t at = 0; at + 8 <= bytes.size(); at += 8) {
    sum[0] += word_at(bytes, at, order) + sum[1];
    sum[1] += word_at(bytes, at + 4, order) + sum[0];
  }
  return sum;
}

bool read_exactly(std::istream& file, std::string& bytes) {
  return static_cast<bool>(file.read(bytes.data(), std::ssize(bytes)));
}

std::endian checksum_order(std::string_view header) {
  return word_at(header, 0) == kLogMagic ? std::endian::little : std::endian::big;
}

bool is_log_header(std::string_view header) {
  return (word_at(header, 0) & ~1U) == kLogMagic &&
         word_at(header, LogHeader::kPageSize) <= kLargestPage &&
         continued({}, header.substr(0, LogHeader::kChecksum), checksum_order(header)) ==
             checksum_at(header, LogHeader::kChecksum);
}

struct LogIndex {
  std::uint32_t frames = 0;  // So many were synced while the log had this salt.
  std::string salt = {};
  std::uint32_t backfilled = 0;  // So many of them are in the database.
};

LogIndex read_index(const std::string& path) {
  constexpr std::endian kOrder = std::endian::native;
  std::ifstream file(path, std::ios::binary);
  std::string header(IndexHeader::kBackfilled + sizeof(std::uint32_t), '\0');
  if (!read_exactly(file, header) ||
      continued({}, header.substr(0, IndexHeader::kChecksum), kOrder) !=
          checksum_at(header, IndexHeader::kChecksum, kOrder))
    return {};
  return {word_at(header, IndexHeader::kFrames, kOrder),
          header.substr(IndexHeader::kSalt, kSaltSize),
          word_at(header, IndexHeader::kBackfilled, kOrder)};
}

// Returns the number of the first invalid frame if it was synced. Each frame is checked against the
// checksum that is stored in its predecessor, so those behind an invalid one can still be verified.
std::optional<std::uint32_t> first_lost_frame(std::istream& log, std::string_view header,
                                              const LogIndex& index) {
  const std::string_view salt = header.substr(LogHeader::kSalt, kSaltSize);
  const std::endian order = checksum_order(header);
  LogChecksum previous = checksum_at(header, LogHeader::kChecksum);
  std::uint32_t valid = 0;
  bool has_gap = false, follows_commit = false;
  std::string buffer(FrameHeader::kSize + word_at(header, LogHeader::kPageSize), '\0');
  while (read_exactly(log, buffer)) {
    const std::string_view frame = buffer;
    const LogChecksum start = continued(previous, frame.substr(0, FrameHeader::kSalt), order);
    previous = checksum_at(frame, FrameHeader::kChecksum);
    const bool is_intact = frame.substr(FrameHeader::kSalt, kSaltSize) == salt &&
                           continued(start, frame.substr(FrameHeader::kSize), order) == previous;
    if (is_intact && has_gap && follows_commit) return valid + 1;
    has_gap = has_gap || !is_intact;
    if (!has_gap) ++valid;
    follows_commit = is_intact && word_at(frame, FrameHeader::kCommit) != 0;
  }
  return index.salt == salt && index.frames > valid ? std::optional(valid + 1) : std::nullopt;
}

}  // namespace

std::optional<std::string> damage_in_log(const std::string& database) {
  const std::string path = database + "-wal";
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return std::nullopt;
  // A killed process may have left a commit unsynced, on which SQLite is about to build.
  ::fsync(file.get());
  const LogIndex index = read_index(database + "-shm");
  std::ifstream log(path, std::ios::binary);
  // Apple's SQLite has left this after a clean close, under release 0.7 or in its shell.
  if (log.peek() == std::ifstream::traits_type::eof() && index.backfilled == index.frames)
    return std::nullopt;
  std::string header(LogHeader::kSize, '\0');
  if (!read_exactly(log, header) || log.peek() == std::ifstream::traits_type::eof())
    return index.frames > 0 ? std::optional(path + " is cut short") : std::nullopt;
  // The header is synced before any frame is written.
  if (!is_log_header(header)) return path + " has a damaged header";
  const auto lost = first_lost_frame(log, header, index);
  if (!lost) return std::nullopt;
  return path + " is damaged or cut short at frame " + std::to_string(*lost);
}

}  // namespace supervisorring::sqlite
