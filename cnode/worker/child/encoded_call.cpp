#include "worker/child/encoded_call.h"

#include <utility>
#include <vector>

#include "supervisorring/actor_base.h"
#include "supervisorring/codec.h"
#include "supervisorring/external_format.h"
#include "supervisorring/term_cursors.h"

namespace supervisorring {
namespace {

constexpr const char* kEncodedReplyTag = "$encoded_reply";
constexpr BytesView kEncodedEmptyTuple{"\x83h\0", 3};
// A smaller reply gains nothing, and may be an error at which the runtime has to look.
constexpr std::size_t kLeastEncodedReply = 1024;

// Without arguments, the bytes tell the request `name` from `{name}`.
bool stands_for_atom(const Term& bytes) { return bytes.bytes().empty(); }

std::optional<Term> with_decoded_arguments(const Term& name, const Term& bytes) {
  if (stands_for_atom(bytes)) return name;

  detail::TermReader reader(bytes);
  Term arguments;
  if (!reader.term(arguments) || !reader.is_at_end() || !arguments.is_tuple()) return std::nullopt;

  std::vector<Term> elements{name};
  elements.insert(elements.end(), arguments.elements().begin(), arguments.elements().end());
  return Term::tuple(std::move(elements));
}

}  // namespace

Term encoded_call::refusal() { return atom("$encoded_refused"); }

std::optional<Term> encoded_call::plain_request(const Term& request) {
  if (is_one(request)) return with_decoded_arguments(request[1], request[2]);
  if (!request.is_tagged("$request", 6)) return request;

  std::vector<Term> fields(request.elements().begin(), request.elements().end());
  std::optional<Term> inner = plain_request(fields.back());
  if (!inner) return std::nullopt;
  fields.back() = *std::move(inner);
  return Term::tuple(std::move(fields));
}

Term encoded_call::plain_reply(const Term& reply) {
  if (!reply.is_tagged(kEncodedReplyTag, 2) || !reply[1].is_binary()) return reply;
  const Result<Term> decoded = decode_whole(reply[1].bytes());
  return decoded ? *decoded : reply;
}

std::optional<GenServer::CallReaction> encoded_call::handle(GenServer& object, const Term& request,
                                                            const GenServer::From& from) {
  if (!is_one(request)) return object.handle_call(request, from);

  if (auto* const actor = dynamic_cast<ActorBase*>(&object)) {
    const Term bytes = stands_for_atom(request[2]) ? binary(kEncodedEmptyTuple) : request[2];
    if (auto reaction = actor->call_from_bytes(request[1].atom_name(), bytes, from))
      return reaction;
  }
  const std::optional<Term> plain = plain_request(request);
  if (!plain) return std::nullopt;
  return object.handle_call(*plain, from);
}

std::optional<Term> ActorBase::encoded_reply(detail::TermWriter& written) {
  std::optional<Bytes> bytes = written.take();
  if (!bytes || bytes->size() < kLeastEncodedReply) return std::nullopt;
  return tuple(atom(kEncodedReplyTag), Binary::adopt(*std::move(bytes)).term());
}

}  // namespace supervisorring
