#include "program/cli/export_json.h"

#include <openssl/evp.h>

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "api/http/site.h"
#include "otp/term/native_record.h"
#include "otp/term/number_text.h"
#include "otp/term/utf8.h"

namespace supervisorring {
namespace {

// jq refuses a whole file if it has objects that are nested 128 deep.
constexpr int kDeepestJson = 100;

bool is_utf8_binary(const Term& term) {
  return term.is_binary() && detail::count_code_points(term.bytes()) >= 0;
}

// ---- Elixir's dates and times. These throw BadTerm for a struct of another shape ---------------

std::string padded(std::int64_t number, std::size_t width) {
  const std::string digits = std::to_string(number);
  if (number < 0 || digits.size() > width) throw BadTerm("expected a field of a date or a time");
  return std::string(width - digits.size(), '0') + digits;
}

std::string iso_date(const Term& date) {
  return padded(date.at("year").to_int64(), 4) + "-" + padded(date.at("month").to_int64(), 2) +
         "-" + padded(date.at("day").to_int64(), 2);
}

std::string iso_time(const Term& time) {
  const Term& fraction = time.at("microsecond");
  const std::string digits =
      padded(fraction[0].to_int64(), 6).substr(0, static_cast<std::size_t>(fraction[1].to_int64()));
  return padded(time.at("hour").to_int64(), 2) + ":" + padded(time.at("minute").to_int64(), 2) +
         ":" + padded(time.at("second").to_int64(), 2) + (digits.empty() ? "" : "." + digits);
}

std::string iso_offset(const Term& time) {
  const std::int64_t minutes =
      time.at("utc_offset").to_int64() / 60 + time.at("std_offset").to_int64() / 60;
  if (minutes == 0) return "Z";
  return (minutes < 0 ? "-" : "+") + padded(std::abs(minutes) / 60, 2) + ":" +
         padded(std::abs(minutes) % 60, 2);
}

std::optional<std::string> iso_8601(const Term& module, const Term& map) {
  const Term* const calendar = map.find("calendar");
  if (calendar == nullptr || !calendar->is_atom("Elixir.Calendar.ISO")) return std::nullopt;
  try {
    if (module.is_atom("Elixir.Date")) return iso_date(map);
    if (module.is_atom("Elixir.Time")) return iso_time(map);
    if (module.is_atom("Elixir.NaiveDateTime")) return iso_date(map) + "T" + iso_time(map);
    if (!module.is_atom("Elixir.DateTime")) return std::nullopt;
    return iso_date(map) + "T" + iso_time(map) + iso_offset(map);
  } catch (const BadTerm&) { return std::nullopt; }
}

// ---- writing ---------------------------------------------------------------------------------

std::string erlang_text(const Term& term) {
  return to_text_with_records(term, std::numeric_limits<std::size_t>::max());
}

std::string json_key(const Term& key) {
  if (key.is_atom()) return std::string(key.atom_name());
  return is_utf8_binary(key) ? std::string(key.bytes()) : erlang_text(key);
}

// Such as :a and "a", of which a reader would keep only one.
bool has_colliding_keys(const Term& map) {
  if (std::ranges::all_of(map.pairs(), [](const Term::Pair& each) { return each.first.is_atom(); }))
    return false;
  std::set<std::string> keys;
  for (const auto& [key, value] : map.pairs()) keys.insert(json_key(key));
  return keys.size() < map.size();
}

// The JSON library writes only the strings, since it would round integers beyond 64 bits.
class JsonWriter {
 public:
  explicit JsonWriter(std::string& out) : out_(out) {}

  void write(const Term& term, int depth) {
    const bool may_nest = depth < kDeepestJson;
    if (term.is_atom()) write_atom(term.atom_name());
    else if (is_decimal(term)) detail::append_integer(term, out_);
    else if (term.is_real()) detail::append_float(term.to_double(), out_);
    else if (is_utf8_binary(term)) write_string(term.bytes());
    else if (term.is_binary()) write_base64(term.bytes());
    else if (may_nest && term.is_map()) write_map(term, depth + 1);
    else if (may_nest && (term.is_tuple() || term.is_proper_list()))
      write_array(term.elements(), depth + 1);
    else if (may_nest && term.type() == TermType::record)
      write_record(NativeRecord::of(term), depth + 1);
    else write_string(erlang_text(term));
  }

 private:
  static bool is_decimal(const Term& term) {
    return term.is_int64() ||
           (term.is_integer() && term.magnitude().size() <= detail::kMaxDecimalBytes);
  }

  void write_atom(std::string_view name) {
    if (name == "true" || name == "false") out_ += name;
    else if (name == "nil" || name == "undefined") out_ += "null";
    else write_string(name);
  }

  void write_string(std::string_view utf8) {
    out_ += json_text(binary(utf8));
    out_.pop_back();  // That is its line end.
  }

  void write_base64(BytesView bytes) {
    std::vector<unsigned char> digits(4 * (bytes.size() / 3 + 1) + 1);
    const int size =
        EVP_EncodeBlock(digits.data(), reinterpret_cast<const unsigned char*>(bytes.data()),
                        static_cast<int>(bytes.size()));
    out_ += R"({"__base64__":")";
    out_.append(digits.begin(), digits.begin() + size);
    out_ += "\"}";
  }

  void write_array(std::span<const Term> elements, int depth) {
    out_ += '[';
    for (const Term& element : elements) {
      if (&element != elements.data()) out_ += ',';
      write(element, depth);
    }
    out_ += ']';
  }

  void write_map(const Term& map, int depth) {
    const Term* const module = map.find("__struct__");
    if (module == nullptr) return write_object(map, depth);
    if (const auto text = iso_8601(*module, map)) return write_string(*text);
    const Term* const set = module->is_atom("Elixir.MapSet") ? map.find("map") : nullptr;
    if (set == nullptr || !set->is_map()) return write_object(map, depth);
    std::vector<Term> elements;
    for (const auto& [element, nothing] : set->pairs()) elements.push_back(element);
    std::ranges::sort(elements, precedes);
    write_array(elements, depth);
  }

  void write_object(const Term& map, int depth) {
    const bool collides = has_colliding_keys(map);
    out_ += '{';
    for (const Term::Pair& pair : map.pairs()) {
      if (&pair != map.pairs().data()) out_ += ',';
      write_string(collides ? erlang_text(pair.first) : json_key(pair.first));
      out_ += ':';
      write(pair.second, depth);
    }
    out_ += '}';
  }

  void write_record(const NativeRecord& record, int depth) {
    out_ += R"({"__record__":)";
    write_string(to_text(record.module) + ":" + to_text(record.name));
    for (const auto& [key, value] : record.fields) {
      out_ += ',';
      write_string(key.atom_name());
      out_ += ':';
      write(value, depth);
    }
    out_ += '}';
  }

  std::string& out_;
};

}  // namespace

void append_json(const Term& term, std::string& out) { JsonWriter(out).write(term, 0); }

}  // namespace supervisorring
