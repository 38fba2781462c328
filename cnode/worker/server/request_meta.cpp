#include "worker/server/request_meta.h"

#include <string>

#include "supervisorring/external_format.h"

namespace supervisorring::request_meta {

Result<Term> of_map(const Term& map) {
  if (!map.is_map()) return Error{"meta: expected a map, got " + to_text(map, 100)};
  if (map.pairs().empty()) return Term();

  const Bytes bytes = external_form(map);
  if (bytes.size() > kMaxBytes)
    return Error{"meta: it has " + std::to_string(bytes.size()) + " bytes, and the limit is " +
                 std::to_string(kMaxBytes)};
  return binary(bytes);
}

Term to_map(const Term& meta) {
  if (meta.is_binary())
    if (const Result<Term> map = decode_whole(meta.bytes()); map && map->is_map()) return *map;
  return Term::map({});
}

}  // namespace supervisorring::request_meta
