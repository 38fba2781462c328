#include "storage/postgres/sql.h"

namespace supervisorring::sql {
namespace {

template <class Unsigned>
void put_big_endian(std::string& out, Unsigned number) {
  for (std::size_t i = sizeof(number); i-- > 0;)
    out.push_back(static_cast<char>(number >> (8 * i)));
}

}  // namespace

Parameter boolean(bool value) { return {Type::boolean, std::string(1, value ? '\1' : '\0')}; }
Parameter bytea(std::string bytes) { return {Type::bytea, std::move(bytes)}; }
Parameter text(std::string utf8) { return {Type::text, std::move(utf8)}; }

Parameter bigint(std::int64_t number) {
  Parameter parameter{Type::bigint, {}};
  put_big_endian(parameter.value, static_cast<std::uint64_t>(number));
  return parameter;
}

Parameter bytea_array(const std::vector<std::string_view>& elements) {
  constexpr std::uint32_t kDimensions = 1, kHasNulls = 0, kLowerBound = 1;
  Parameter array{Type::bytea_array, {}};
  for (const std::uint32_t word : {kDimensions, kHasNulls, static_cast<std::uint32_t>(Type::bytea),
                                   static_cast<std::uint32_t>(elements.size()), kLowerBound})
    put_big_endian(array.value, word);
  for (const std::string_view element : elements) {
    put_big_endian(array.value, static_cast<std::uint32_t>(element.size()));
    array.value += element;
  }
  return array;
}

std::int64_t Row::bigint(std::size_t i) const {
  if (bytes(i).size() != 8) return 0;
  std::uint64_t number = 0;
  for (const char byte : bytes(i)) number = number << 8 | static_cast<unsigned char>(byte);
  return static_cast<std::int64_t>(number);
}

}  // namespace supervisorring::sql
