#include "storage/postgres/sql.h"

#include "otp/term/big_endian.h"

namespace supervisorring::sql {

Parameter boolean(bool value) { return {Type::boolean, std::string(1, value ? '\1' : '\0')}; }
Parameter bytea(std::string bytes) { return {Type::bytea, std::move(bytes)}; }
Parameter text(std::string utf8) { return {Type::text, std::move(utf8)}; }

Parameter bigint(std::int64_t number) {
  Parameter parameter{Type::bigint, {}};
  detail::put64(parameter.value, static_cast<std::uint64_t>(number));
  return parameter;
}

Parameter bytea_array(const std::vector<std::string_view>& elements) {
  constexpr std::uint32_t kDimensions = 1, kHasNulls = 0, kLowerBound = 1;
  Parameter array{Type::bytea_array, {}};
  for (const std::uint32_t word : {kDimensions, kHasNulls, static_cast<std::uint32_t>(Type::bytea),
                                   static_cast<std::uint32_t>(elements.size()), kLowerBound})
    detail::put32(array.value, word);
  for (const std::string_view element : elements) {
    detail::put32(array.value, static_cast<std::uint32_t>(element.size()));
    array.value += element;
  }
  return array;
}

std::int64_t Row::bigint(std::size_t i) const {
  return bytes(i).size() == 8 ? static_cast<std::int64_t>(detail::get64(bytes(i), 0)) : 0;
}

}  // namespace supervisorring::sql
