#include "otp/term/extent.h"

#include <algorithm>

#include "otp/term/decoder.h"
#include "otp/util/small_stack.h"

namespace supervisorring {
namespace {

// The keys and values of a map lie one after the other, and the tail of a list follows it.
std::span<const Term> terms_inside(const Term& container) {
  const detail::Node* const node = TermAccess::node(container);
  const std::size_t size = node->size;
  return {detail::behind<Term>(node),
          container.is_map() ? 2 * size : size + (container.is_list() ? 1 : 0)};
}

[[gnu::noinline]] void add_encoded(TermExtent& extent, BytesView bytes, std::size_t depth) {
  detail::Decoder decoder(bytes, kAnyNumber);
  decoder.pass_over();
  const TermExtent& inner = decoder.extent();
  extent.depth = std::max(extent.depth, depth + inner.depth);
  extent.elements += inner.elements;
  extent.integer_bytes = std::max(extent.integer_bytes, inner.integer_bytes);
  extent.has_record = extent.has_record || inner.has_record;
}

}  // namespace

TermExtent measure(const Term& term) {
  TermExtent extent;
  detail::SmallStack<std::span<const Term>, 16> outer;
  std::span<const Term> rest(&term, 1);
  while (!rest.empty() || !outer.empty()) {
    // Numbers add nothing, and long lists are mostly of those.
    while (!rest.empty() && !TermAccess::has_node(rest.front())) rest = rest.subspan(1);
    if (rest.empty()) {
      if (!outer.empty()) rest = outer.take();
      continue;
    }
    const Term& next = rest.front();
    rest = rest.subspan(1);
    switch (next.type()) {
      case TermType::tuple:
      case TermType::list:
      case TermType::map:
        outer.push(std::exchange(rest, terms_inside(next)));
        extent.depth = std::max(extent.depth, outer.size());
        extent.elements += rest.size();
        break;
      case TermType::big_integer:
        extent.integer_bytes = std::max(extent.integer_bytes, next.magnitude().size());
        break;
      case TermType::bitstring: extent.binary_bytes += next.bytes().size(); break;
      case TermType::fun:
      case TermType::record: add_encoded(extent, next.bytes(), outer.size()); break;
      default: break;
    }
  }
  return extent;
}

std::optional<std::string> too_deep_to_share(const TermExtent& extent) {
  if (extent.depth <= kMaxSharedDepth) return std::nullopt;
  return "it is nested deeper than " + std::to_string(kMaxSharedDepth);
}

std::optional<std::string> beyond_some_otp(const TermExtent& extent) {
  if (extent.has_record) return "it contains a native record, which needs OTP 29";
  if (extent.integer_bytes <= kMaxIntegerBytes) return std::nullopt;
  return "it contains an integer of more than " + std::to_string(kMaxIntegerBytes) + " bytes";
}

std::optional<std::string> larger_than(std::size_t mebibytes, const TermExtent& extent) {
  if (extent.elements + extent.binary_bytes <= mebibytes << 20) return std::nullopt;
  return "it is larger than " + std::to_string(mebibytes) + " MiB";
}

Term unsupported_term(const std::string& cause) {
  return tuple(atom("unsupported_term"), binary(cause));
}

}  // namespace supervisorring
