// Term: life and looking. The factories are in make.cpp.
#include "supervisorring/term.h"

#include "otp/term/term_node.h"
#include "otp/term/utf8.h"

namespace supervisorring {

using detail::behind;
using detail::Node;

void Term::throw_bad(const char* what) const {
  throw BadTerm(std::string(what) + ": " + to_text(*this, 200));
}
void Term::throw_no_element(std::size_t i) const {
  throw BadTerm("element " + std::to_string(i) + " (from 0) of " + to_text(*this, 200));
}

namespace detail {
namespace {

// How many Terms a node holds: `fixed`, and `each` for each of what its size counts.
struct Held {
  std::uint8_t fixed = 0, each = 0;
};
constexpr auto kHeld = [] {
  std::array<Held, static_cast<std::size_t>(TermType::record) + 1> held{};
  const auto set = [&](TermType type, Held holds) { held[static_cast<std::size_t>(type)] = holds; };
  set(TermType::tuple, {0, 1});
  set(TermType::list, {1, 1});
  set(TermType::map, {0, 2});
  for (const TermType type : {TermType::pid, TermType::port, TermType::reference})
    set(type, {1, 0});
  set(TermType::export_fun, {2, 0});
  return held;
}();

std::span<Term> held_terms(Node* node) noexcept {
  const Held held = kHeld[static_cast<std::size_t>(node->type)];
  return {behind<Term>(node), held.fixed + std::size_t{held.each} * node->size};
}

}  // namespace

void delete_view(Node* node) noexcept {
  std::destroy_at(behind<BinaryView>(node));
  ::operator delete(node);
}

void free_node(Node* first) noexcept {
  first->refs.store(0, std::memory_order_relaxed);
  for (Node* node = first; node != nullptr;) {
    Node* waiting = reinterpret_cast<Node*>(node->refs.load(std::memory_order_relaxed));
    for (const Term& term : held_terms(node)) {
      if (!TermAccess::has_node(term)) continue;
      Node* child = TermAccess::node(term);
      if (!drop_reference(child)) continue;
      if (holds_terms(child->type)) {
        child->refs.store(reinterpret_cast<std::uint64_t>(waiting), std::memory_order_relaxed);
        waiting = child;
      } else {
        delete_node(child);
      }
    }
    delete_node(node);
    node = waiting;
  }
}

}  // namespace detail

void Term::release() noexcept {
  if (detail::drop_reference(u_.node)) detail::free_node(u_.node);
}

namespace {

const Term kNil;

}  // namespace

bool Term::is_proper_list() const noexcept {
  return is_nil() || (type_ == TermType::list && tail().is_nil());
}

bool Term::is_binary() const noexcept { return type_ == TermType::bitstring && u_.node->flag == 8; }

std::optional<std::int64_t> Term::as_int64() const noexcept {
  if (type_ != TermType::integer) return std::nullopt;
  return u_.integer;
}

double Term::to_double() const {
  expect(type_ == TermType::real, "to_double() of a term that is no float");
  return u_.real;
}

bool Term::is_negative() const {
  if (type_ == TermType::integer) return u_.integer < 0;
  return node_as(TermType::big_integer, "is_negative() of a term that is no integer")->flag != 0;
}

BytesView Term::magnitude() const {
  const Node* node = node_as(TermType::big_integer, "magnitude() of a term that is no big integer");
  return {behind<char>(node), node->size};
}

const Term& Term::tail() const {
  if (is_nil()) return kNil;
  const Node* node = node_as(TermType::list, "tail() of a term that is no list");
  return behind<Term>(node)[node->size];
}

std::span<const Term::Pair> Term::pairs() const {
  const Node* node = node_as(TermType::map, "pairs() of a term that is no map");
  return {behind<Pair>(node), node->size};
}

namespace {

// `order(Key)`: below 0 if Key stands before what is looked for, above 0 if behind it.
template <class Order>
const Term* find_in_map(const Node* node, Order&& order) {
  std::size_t low = 0;
  std::size_t high = node->size;
  while (low < high) {
    const std::size_t middle = low + (high - low) / 2;
    const Term::Pair& pair = detail::map_pair(node, middle);
    const int side = order(pair.first);
    if (side == 0) return &pair.second;
    (side < 0 ? low : high) = side < 0 ? middle + 1 : middle;
  }
  return nullptr;
}

}  // namespace

const Term* Term::find(const Term& key) const {
  return find_in_map(node_as(TermType::map, "find() in a term that is no map"),
                     [&](const Term& each) { return compare_exact(each, key); });
}

// Atoms stand behind numbers and before everything else.
const Term* Term::find(std::string_view atom_key) const {
  return find_in_map(node_as(TermType::map, "find() in a term that is no map"),
                     [&](const Term& each) {
                       return each.is_atom() ? each.atom_name().compare(atom_key)
                              : each.is_integer() || each.is_real() ? -1
                                                                    : 1;
                     });
}

const Term& Term::at(std::string_view atom_key) const {
  const Term* const value = find(atom_key);
  if (value == nullptr) throw BadTerm("no " + std::string(atom_key) + " in " + to_text(*this, 200));
  return *value;
}

BytesView Term::bytes() const {
  if (type_ != TermType::fun && type_ != TermType::record)
    expect(type_ == TermType::bitstring, "bytes() of a term that is no bitstring or fun");
  if (u_.node->steps == detail::kViewSteps)
    return {behind<detail::BinaryView>(u_.node)->data, u_.node->size};
  return {behind<char>(u_.node), u_.node->size};
}

unsigned Term::bits_in_last_byte() const {
  return node_as(TermType::bitstring, "bits_in_last_byte() of a term that is no bitstring")->flag;
}

std::uint64_t Term::port_id() const {
  return behind<detail::PortNumbers>(node_as(TermType::port, "port_id() of a term that is no port"),
                                     sizeof(Term))
      ->id;
}

const Term& Term::fun_module() const {
  return behind<Term>(
      node_as(TermType::export_fun, "fun_module() of a term that is no fun M:F/A"))[0];
}

const Term& Term::fun_function() const {
  return behind<Term>(
      node_as(TermType::export_fun, "fun_function() of a term that is no fun M:F/A"))[1];
}

std::uint32_t Term::fun_arity() const {
  return *behind<std::uint32_t>(
      node_as(TermType::export_fun, "fun_arity() of a term that is no fun M:F/A"),
      2 * sizeof(Term));
}

std::optional<std::string> Term::as_text() const {
  std::string text;
  if (is_atom()) return std::string(atom_name());
  if (is_binary()) {
    if (detail::count_code_points(bytes()) < 0) return std::nullopt;
    return std::string(bytes());
  }
  if (!is_proper_list()) return std::nullopt;
  for (const Term& element : elements()) {
    if (!element.is_int64() || !detail::is_code_point(element.u_.integer)) return std::nullopt;
    detail::append_utf8(text, static_cast<std::uint32_t>(element.u_.integer));
  }
  return text;
}

}  // namespace supervisorring
