#include "api/rpc/resolve_id.h"

#include "api/rpc/explain.h"
#include "otp/term/answer.h"
#include "otp/term/typed_id.h"

namespace supervisorring {
namespace {

// A name has lost its quotes, a reference its creation, and a long id its end.
bool is_printed_as(const Term& id, std::string_view text) {
  if (id.is_atom() ? id.atom_name() == text : id.as_text() == text) return true;
  const std::string printed = to_text(id, text.size() + 16);
  constexpr std::string_view kCut = "...";
  if (!text.ends_with(kCut)) return printed == text;
  return printed.starts_with(text.substr(0, text.size() - kCut.size()));
}

std::vector<Term> children_meant_by(const SupervisorState& sup, const std::string& text) {
  std::vector<Term> ids;
  const IdReadings readings = read_id_both_ways(text);
  for (const auto& id : {readings.erlang, readings.elixir})
    if (id && (sup.manager->spec_of(*id) || (sup.local && sup.local->find(*id))) &&
        (ids.empty() || readings.is_ambiguous()))
      ids.push_back(*id);
  // `lobby` may stand for a binary, but 42 is a number whether or not there is such a child.
  const bool is_literal = readings.elixir || (readings.erlang && !readings.erlang->is_atom());
  if (!ids.empty() || is_literal) return ids;
  for (const Term& id : sup.manager->known_ids(kMaxPlanned))
    if (ids.size() < 2 && is_printed_as(id, text)) ids.push_back(id);
  return ids;
}

// Only Elixir has the sigil, and only Erlang ends a term with a full stop.
std::string unambiguous_text(const Term& id) {
  const std::string text = to_text(id, 300);
  if (id.is_atom() && text == id.atom_name()) return ":" + text;
  if (!read_id_both_ways(text).is_ambiguous()) return text;
  return text.starts_with('"') ? "~c" + text : text + ".";
}

Term only_id(const std::vector<Term>& ids, const std::string& text) {
  if (ids.size() > 1)
    return error_answer(binary("Id " + text.substr(0, 200) + " is ambiguous: write " +
                               unambiguous_text(ids[0]) + " or " + unambiguous_text(ids[1])));
  const auto id = ids.empty() ? read_id(text) : Result<Term>(ids[0]);
  return id ? ok_answer(*id) : error_answer(binary(id.error()));
}

std::vector<Term> server_readings(const std::string& text) {
  const IdReadings readings = read_id_both_ways(text);
  std::vector<Term> ids;
  if (readings.erlang) ids.push_back(*readings.erlang);
  if (readings.elixir && readings.elixir != readings.erlang) ids.push_back(*readings.elixir);
  if (!readings.elixir && (ids.empty() || ids[0].is_atom())) ids.push_back(binary(text));
  return ids;
}

// `otherwise` is the answer if no reading has a state. A damaged state counts as one.
void resolve_server_id(ProcessContext& context, Store& store, const Term& supervisor,
                       const std::string& text, const Term& otherwise, const RpcDone& done) {
  const std::vector<Term> readings = server_readings(text);
  if (readings.size() == 1 && otherwise.is_tagged("ok", 2)) return done(otherwise);
  struct Search {
    std::size_t open;
    std::vector<Term> stored = {};
    Term failure = {};
  };
  const auto search = std::make_shared<Search>(Search{readings.size()});
  for (const Term& id : readings)
    store.read(context, {supervisor, id}, [=](ProcessContext&, const StoreResult& result) {
      if (result.is_temporary()) search->failure = result.reason();
      else if (!result || !result.value().is_nil()) search->stored.push_back(id);
      if (--search->open > 0) return;
      if (search->failure.is_nil())
        done(search->stored.empty() ? otherwise : only_id(search->stored, text));
      else
        done(error_answer(
            binary("the store cannot tell which id is meant: " + to_text(search->failure))));
    });
}

}  // namespace

void define_resolve_id(Node& node, const Supervisors& supervisors, Store& store,
                       const StoreProxy& proxy) {
  const auto resolve = [&supervisors, &store](ProcessContext& context,
                                              const std::vector<Term>& arguments,
                                              const RpcDone& done) {
    if (!arguments[1].is_binary()) return done(RpcError{atom("error"), atom("badarg")});
    const SupervisorState* const sup = supervisors.find(arguments[0]);
    const std::string text(arguments[1].bytes());
    const Term known =
        only_id(sup && sup->manager ? children_meant_by(*sup, text) : std::vector<Term>(), text);
    if (sup && sup->flags.on_demand)
      resolve_server_id(context, store, sup->name, text, known, done);
    else done(known);
  };
  node.define_function("supervisorring", "resolve_id", 2, proxy.or_else("resolve_id", resolve));
}

}  // namespace supervisorring
