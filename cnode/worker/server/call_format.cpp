#include "worker/server/call_format.h"

#include "worker/server/request_meta.h"
#include "worker/server/table_request.h"

namespace supervisorring {
namespace {

struct CallField {
  static constexpr std::size_t kKey = 1, kExpires = 2, kKeepUntil = 3, kSaveOrAcks = 4,
                               kRequest = 5, kCount = 6;
};
constexpr const char *kCallTag = "$request", *kBlockedTag = "$blocked";

bool has_call_fields(const Term& term) {
  return term.is_tagged(kCallTag, CallField::kCount) && term[CallField::kExpires].is_int64() &&
         term[CallField::kKeepUntil].is_int64();
}

// REQUIRES: has_call_fields(term)
ServerCall::Id call_id_in(const Term& term) {
  const Term& either = term[CallField::kSaveOrAcks];
  return {term[CallField::kKey], WallMs{term[CallField::kExpires].to_int64()},
          WallMs{term[CallField::kKeepUntil].to_int64()}, either.is_atom("true"),
          either.is_proper_list() ? std::optional(either) : std::nullopt};
}

Term call_term(const ServerCall::Id& id, const Term& request, const Term& meta = {}) {
  const Term either = id.acknowledged.value_or(Term::boolean(id.must_save));
  return tuple(atom(kCallTag), id.key, to_term(id.expires), to_term(id.keep_until),
               request_meta::field(either, meta), request);
}

}  // namespace

ServerCall ServerCall::from(const Term& term) {
  if (!has_call_fields(term)) return {term};
  const Term &key = term[CallField::kKey], &inner = term[CallField::kRequest];
  const Term meta = request_meta::in_field(term[CallField::kSaveOrAcks]);
  if (!key.is_tagged(kBlockedTag, 2) || !key[1].is_proper_list())
    return {inner, call_id_in(term), std::nullopt, meta};

  // The envelope has the form of a call, with the list in its key.
  if (!has_call_fields(inner)) return {inner, std::nullopt, key[1], meta};
  return {inner[CallField::kRequest], call_id_in(inner), key[1], meta};
}

Term ServerCall::term() const {
  if (!blocked) return id ? call_term(*id, request, meta) : request;
  return call_term({tuple(atom(kBlockedTag), *blocked)}, id ? call_term(*id, request) : request,
                   meta);
}

bool ServerCall::is_from_dispatcher() const {
  return id && !blocked && (TableQuery::is_one(request) || TableChange::is_one(request));
}

}  // namespace supervisorring
