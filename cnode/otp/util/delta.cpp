#include "otp/util/delta.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>
#include <vector>

namespace supervisorring::delta {
namespace {

constexpr char kRange = 0, kLiteral = 1;
constexpr std::size_t kMaxSize = (1U << 24) - 1;

// So many equal bytes show where the strings agree again.
constexpr std::size_t kAnchorBytes = 64;
// A shorter match may be with the wrong one of many similar elements, so the right one is sought.
constexpr std::size_t kConvincingBytes = 4096, kRealignRadius = 16384;
// After a large removal it is further away. So often it is sought in the whole string.
constexpr int kWideSearches = 16;
// Finding a change costs about as much as saving so many bytes.
constexpr std::size_t kBytesPerChange = 2048;

struct Piece {
  std::size_t at, size;  // in the result
  std::size_t offset = 0;
  std::string_view literal = {};  // It is empty for a range.
};

std::size_t get24(std::string_view bytes, std::size_t at) {
  std::size_t number = 0;
  for (const char byte : bytes.substr(at, 3))
    number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

std::size_t total_size(const std::vector<Piece>& pieces) {
  return pieces.empty() ? 0 : pieces.back().at + pieces.back().size;
}

std::optional<std::vector<Piece>> pieces_of(std::string_view delta) {
  std::vector<Piece> pieces;
  while (!delta.empty()) {
    Piece piece{total_size(pieces), get24(delta, 1)};
    const std::size_t encoded = 4 + (delta[0] == kRange ? 3 : piece.size);
    if (piece.size == 0 || encoded > delta.size() || piece.at + piece.size > kMaxSize)
      return std::nullopt;
    if (delta[0] == kRange) piece.offset = get24(delta, 4);
    else if (delta[0] == kLiteral) piece.literal = delta.substr(4, piece.size);
    else return std::nullopt;
    pieces.push_back(piece);
    delta.remove_prefix(encoded);
  }
  return pieces;
}

// Joins a piece to the previous one where it continues that.
class PieceWriter {
 public:
  void range(std::size_t offset, std::size_t size) {
    if (size == 0) return;
    if (!ends_with(kRange) || get24(bytes_, last_ + 4) + get24(bytes_, last_ + 1) != offset) {
      begin(kRange, 6);
      put24(last_ + 4, offset);
    }
    grow(size);
  }
  void literal(std::string_view bytes) {
    if (bytes.empty()) return;
    if (!ends_with(kLiteral)) begin(kLiteral, 3);
    grow(bytes.size());
    bytes_ += bytes;
  }
  std::string take() { return std::move(bytes_); }

 private:
  bool ends_with(char kind) const { return !bytes_.empty() && bytes_[last_] == kind; }
  void begin(char kind, std::size_t zeros) {
    last_ = bytes_.size();
    bytes_.append(1, kind).append(zeros, '\0');
  }
  void grow(std::size_t size) { put24(last_ + 1, get24(bytes_, last_ + 1) + size); }
  void put24(std::size_t at, std::size_t number) {
    for (std::size_t i = 0; i < 3; ++i) bytes_[at + i] = static_cast<char>(number >> (16 - 8 * i));
  }

  std::string bytes_;
  std::size_t last_ = 0;
};

struct Match {
  std::size_t from, to, size;  // It begins at `from` before the change, and at `to` after it.

  std::size_t end() const { return to + size; }
};

class Matcher {
 public:
  Matcher(std::string_view before, std::string_view after) : before_(before), after_(after) {}

  // Returns the longest match through these positions that begins at most `back` bytes earlier.
  Match through(std::size_t from, std::size_t to, std::size_t back) const {
    for (; back > 0 && from > 0 && before_[from - 1] == after_[to - 1]; --back) {
      --from;
      --to;
    }
    const std::size_t most = std::min(before_.size() - from, after_.size() - to);
    std::size_t size = 0;
    for (const std::size_t step : {4096U, 64U, 1U})
      while (size + step <= most &&
             before_.substr(from + size, step) == after_.substr(to + size, step))
        size += step;
    return {from, to, size};
  }

  std::optional<Match> next(const Match& last, std::size_t most_skipped) {
    std::optional<Match> later;
    for (std::size_t skip = 16; !later && skip <= most_skipped; skip *= 2)
      later = anchored(last, skip, 64 * skip);
    if (later && later->size >= kConvincingBytes) return later;
    const bool is_wide = later && last.size < kConvincingBytes && wide_searches_ > 0;
    if (is_wide) --wide_searches_;
    const auto at_once = anchored(last, 0, is_wide ? kMaxSize : kRealignRadius);
    return at_once && (!later || at_once->end() >= later->end()) ? at_once : later;
  }

 private:
  // Seeks the bytes that stand `skip` behind the last match, ever further from their own place.
  std::optional<Match> anchored(const Match& last, std::size_t skip, std::size_t widest) const {
    const std::size_t centre = last.from + last.size + skip, to = last.end() + skip;
    if (to + kAnchorBytes > after_.size()) return std::nullopt;
    for (std::size_t radius = 0;; radius = std::clamp(16 * radius, kAnchorBytes, widest)) {
      const std::size_t end = std::min(before_.size(), centre + radius + kAnchorBytes);
      const std::size_t first = std::min(end, centre - std::min(centre, radius));
      const auto* const found = static_cast<const char*>(
          memmem(before_.data() + first, end - first, after_.data() + to, kAnchorBytes));
      if (found != nullptr)
        return through(static_cast<std::size_t>(found - before_.data()), to, skip);
      if (radius == widest || end - first == before_.size()) return std::nullopt;
    }
  }

  std::string_view before_, after_;
  int wide_searches_ = kWideSearches;
};

}  // namespace

std::optional<std::string> between(std::string_view before, std::string_view after) {
  Matcher matcher(before, after);
  PieceWriter out;
  Match last = matcher.through(0, 0, 0);
  std::size_t room = after.size() / 4;
  for (std::size_t changes = 16 + after.size() / kBytesPerChange; changes > 0; --changes) {
    out.range(last.from, last.size);
    if (last.end() == after.size()) return out.take();
    const Match next = matcher.next(last, room).value_or(Match{0, after.size(), 0});
    const std::string_view literal = after.substr(last.end(), next.to - last.end());
    if (literal.size() > room) break;
    room -= literal.size();
    out.literal(literal);
    last = next;
  }
  return std::nullopt;
}

std::string identity(std::size_t size) {
  PieceWriter out;
  out.range(0, size);
  return out.take();
}

std::optional<std::size_t> size_after(std::string_view delta) {
  const auto pieces = pieces_of(delta);
  return pieces ? std::optional(total_size(*pieces)) : std::nullopt;
}

std::optional<std::string> applied(std::string_view before, std::string_view delta) {
  const auto pieces = pieces_of(delta);
  if (!pieces) return std::nullopt;
  std::string after;
  after.reserve(total_size(*pieces));
  for (const Piece& piece : *pieces) {
    if (!piece.literal.empty()) after += piece.literal;
    else if (piece.offset + piece.size > before.size()) return std::nullopt;
    else after += before.substr(piece.offset, piece.size);
  }
  return after;
}

std::optional<std::string> composed(std::string_view first, std::string_view second) {
  const auto sources = pieces_of(first), pieces = pieces_of(second);
  if (!sources || !pieces) return std::nullopt;
  PieceWriter out;
  for (const Piece& piece : *pieces) {
    out.literal(piece.literal);
    if (!piece.literal.empty()) continue;
    const std::size_t end = piece.offset + piece.size;
    if (end > total_size(*sources)) return std::nullopt;
    auto source = std::prev(std::ranges::upper_bound(*sources, piece.offset, {}, &Piece::at));
    for (std::size_t at = piece.offset; at < end; ++source) {
      const std::size_t skip = at - source->at, size = std::min(source->size - skip, end - at);
      if (source->literal.empty()) out.range(source->offset + skip, size);
      else out.literal(source->literal.substr(skip, size));
      at += size;
    }
  }
  return out.take();
}

}  // namespace supervisorring::delta
