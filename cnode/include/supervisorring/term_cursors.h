// TermReader and TermWriter: the external term format piece by piece, for direct_codec.h. A change
// to their layouts needs a new kWorkersAbi (worker.h).
//
// Both may decline what the functions of external_format.h would take, and the caller then uses
// those. So neither has error texts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring::detail {

// A caller opens at most so many nested containers itself, and handles deeper ones as a Term.
inline constexpr int kMaxCursorDepth = 32;

// It faces a peer's bytes, so it checks all bounds. It takes fewer elements and less depth than a
// connection does.
class TermReader {
 public:
  // REQUIRES: a binary. It should begin with the version byte.
  explicit TermReader(const Term& bytes);

  struct Place {
    std::size_t offset = 0;
    std::size_t elements_left = 0;  // that containers may still announce
  };
  Place place() const { return place_; }
  void go_back(Place place) { place_ = place; }
  bool is_at_end() const { return place_.offset == bytes_.size(); }

  // These return nullopt or false if something else is next. The place is then undefined.
  std::optional<std::size_t> open_tuple();
  std::optional<std::size_t> open_map();
  std::optional<std::size_t> open_list();  // It does not take [] or a list of bytes.
  bool close_list();
  std::optional<std::string_view> atom();  // Its text is not checked.
  std::optional<BytesView> binary();
  bool floats(std::span<double> values);
  // Takes any term. After a failure the bytes are damaged or beyond a limit, and has_failed().
  bool term(Term& term);
  bool is_at_list_or_map() const;

  void fail() { has_failed_ = true; }
  bool has_failed() const { return has_failed_; }

 private:
  template <class Size>
  std::optional<std::size_t> size_behind(unsigned tag);
  std::optional<BytesView> take(std::optional<std::size_t> size);
  bool announce(std::size_t elements);

  std::shared_ptr<const void> owner_;
  BytesView bytes_;
  Place place_;
  bool has_failed_ = false;
};

// Writes the bytes that external_form() gives for the same term.
class TermWriter {
 public:
  explicit TermWriter(std::size_t expected_bytes = 0);
  ~TermWriter();
  TermWriter(const TermWriter&) = delete;
  TermWriter& operator=(const TermWriter&) = delete;

  void open_tuple(std::size_t arity);
  void open_map(std::size_t pairs);  // The keys have to follow in their order.
  // Returns what close_list() needs after the elements.
  std::size_t open_list(std::size_t length);
  void close_list(std::size_t opened, std::size_t length);
  void atom(std::string_view name);  // REQUIRES: valid UTF-8 of at most 255 bytes
  void binary(BytesView bytes);
  void integer(std::int64_t value);
  void floats(std::span<const double> values);
  void term(const Term& term);
  void decline();

  // Returns what term() has got, apart from numbers, atoms and binaries.
  Term other_terms() const;
  // Returns nullopt after decline(), after a float that is not finite, and after a term that some
  // member could not decode.
  std::optional<Bytes> take();

 private:
  struct Output;
  std::unique_ptr<Output> out_;
};

}  // namespace supervisorring::detail
