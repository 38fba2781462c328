// The twin of document_server.erl. It also lends splices_SUITE the program's functions on deltas.
#include "../../../../cnode/otp/util/delta.h"
#include "supervisorring/worker.h"

using namespace supervisorring;

namespace {

class Document : public GenServer {
  std::optional<Term> save_state() override { return binary(text_); }
  void load_state(const Term& state) override { text_ = state.bytes(); }

  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("get")) return reply(binary(text_));
    if (!request.is_tagged("edit", 2)) return reply(evaluate(request));
    for (const Term& edit : request[1].elements())
      text_.replace(edit[0].to_int64(), edit[1].to_int64(), edit[2].bytes());
    return reply(atom("ok"));
  }

  static Term evaluate(const Term& request) {
    const auto function = request[0].is_atom("between")   ? delta::between
                          : request[0].is_atom("applied") ? delta::applied
                                                          : delta::composed;
    const auto result = function(request[1].bytes(), request[2].bytes());
    return result ? binary(*result) : atom("none");
  }

  Bytes text_;
};

}  // namespace

SUPERVISORRING_WORKERS(registry) { registry.add<Document>("document_server"); }
