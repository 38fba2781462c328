// Actor: a GenServer whose requests, replies and state are C++ types.
//
//     #include <supervisorring/actor.h>
//     using namespace supervisorring;
//
//     struct Count { std::int64_t value = 0; };
//     SR_STATE(Count, 1, value);
//
//     struct Counter : Actor<Counter, Count> {
//       std::int64_t add(std::int64_t amount) { return state.value += amount; }
//     };
//     SR_HANDLERS(Counter, add);
//
// An object handles one request at a time, so it needs no locks. Other threads must not touch it.
// guides/cpp/actors.md has more examples.
//
// **Handlers.** A handler is a public member function that SR_HANDLERS lists, and may be static.
// `add` handles {:add, 5}, whether it is a call, a cast or a plain message. A handler without
// parameters handles the atom of its name, and SR_RENAME gives it another. A request may leave out
// trailing parameters that are a std::optional or SR_KEYWORDS. codec.h lists the types.
//
// - The result is the reply to a call, and void is :ok.
// - A std::expected or an Expected (expected.h) is {:ok, value} or {:error, reason}.
// - A handler that returns a Task is a coroutine (awaitables.h).
// - A handler whose first parameter is a Stream answers with many values (stream.h).
//
// **Errors.** A call that matches no handler is answered with {:error, {:bad_request, text}}, which
// names the argument and the field. Other messages of that kind are logged. Either way, the worker
// goes on. A server on demand counts such a call as a crash, and does not save its reply. There, an
// exception fails only its request, and a new object goes on from the last good state. Any other
// worker terminates, and its supervisor restarts it.
//
// **Hooks.** The class may have the public functions `setup` and `upgrade`. A server on demand can
// also derive from Activated and UpgradesRows.
//
//     struct Level { double celsius = 0; };
//     SR_STATE(Level, 2, celsius);
//
//     struct Sensor : Actor<Sensor, Level> {
//       void setup(std::string id) { device = "/dev/" + id; }
//       Level upgrade(std::int64_t /*version*/, const Term& old) {
//         return {(from_term<double>(old.at("fahrenheit")).value() - 32) / 1.8};
//       }
//       double read() const { return state.celsius; }
//       std::string device;
//     };
//     SR_HANDLERS(Sensor, read);
//
// `State upgrade(std::int64_t version, const Term& old)` converts a state of an older version, and
// returns the new state. Without it, an older state loads if the types of its fields match, and
// added fields keep their defaults. So define it whenever a field changes its meaning.
//
// `void setup(Argument)` or `Task<> setup(Argument)` runs first in each object. The optional
// parameter gets the argument of the child spec, or the id of a server on demand. The start lasts
// until `setup` has finished, and fails if it throws. A saved state replaces `state` when `setup`
// returns or is first suspended.
//
// **Slow starts.** In a handoff, the old instance serves until the new one has finished `setup`. If
// the old instance changes the state after a suspended `setup` has seen it, or if the start has
// used rows, the old instance is paused and a new object runs `setup` again while calls wait. Calls
// also wait during `activate`, after a `co_await save_checkpoint()` in `setup`, and during the
// whole start in these cases:
//
// - The supervisor has `handoff: :stop_first`, or the server owes deferred replies.
// - The old instance is a BEAM process with a saved state.
// - Either node is a BEAM member, the worker has a saved state, and its module or its supervisor
//   may define `migrate`. A module with `use Supervisorring` always does.
//
// A handoff has no timeout for a start. It gives up only if the members change when calls have been
// waiting for that start for `migrate_timeout`.
//
// **Mistyped hooks.** A member that has the name of a hook and could not be called is a compile
// error, and so is a public callback such as `terminate` with the wrong signature. The compiler
// cannot see the private hooks of a final class, so keep `setup` and `upgrade` public. Mark
// callbacks with `override`, which also checks the private and the overloaded ones.
#pragma once

#include <memory>
#include <typeinfo>

#include "supervisorring/actor_base.h"
#include "supervisorring/awaitables.h"
#include "supervisorring/described.h"
#include "supervisorring/direct_codec.h"
#include "supervisorring/handlers.h"
#include "supervisorring/saved_term.h"
#include "supervisorring/stored_form.h"
#include "supervisorring/stream.h"
#include "supervisorring/worker.h"

namespace supervisorring {

// The state of an Actor that saves nothing. As a server on demand, it refuses a stored state.
struct NoState {};

namespace detail {

// What stands for an argument of this type that is left out, if it may be.
template <class T>
std::optional<Term> omitted() {
  if constexpr (kIsOptional<T>) return atom("nil");
  else if constexpr (Described<T, AsKeywords>) return Term::nil();
  else return std::nullopt;
}

template <class... P>
Result<std::tuple<P...>> decode_arguments(std::span<const Term> given,
                                          std::type_identity<std::tuple<P...>>) {
  constexpr std::size_t kCount = sizeof...(P);
  std::vector<Term> completed;
  if (given.size() != kCount) {
    const std::array<std::optional<Term>, kCount> defaults{omitted<P>()...};
    completed.assign(given.begin(), given.end());
    while (completed.size() < kCount && defaults[completed.size()])
      completed.push_back(*defaults[completed.size()]);
    if (completed.size() != kCount)
      return Error{"expected " + std::to_string(kCount) +
                   (kCount == 1 ? " argument, got " : " arguments, got ") +
                   std::to_string(given.size())};
    given = completed;
  }
  Mismatch mismatch;
  mismatch.keeps_later_fields = is_delivery();
  std::size_t failed = 0;
  auto arguments = decode_elements<std::tuple<P...>>(given.data(), mismatch, failed,
                                                     std::index_sequence_for<P...>());
  // A saved message may be older than its structs.
  if (!arguments && is_delivery()) {
    mismatch.exactness = Mismatch::Exactness::preferred;
    mismatch.allows_absent_keys = true;
    mismatch.allows_renamed_keys = false;
    if (auto older = decode_elements<std::tuple<P...>>(given.data(), mismatch, failed,
                                                       std::index_sequence_for<P...>()))
      return *std::move(older);
  }
  if (!arguments) return Error{"argument " + std::to_string(failed + 1) + ": " + mismatch.text()};
  return *std::move(arguments);
}

// Decoding a Stream opens it, which must not happen twice.
template <class Reply, class... P>
constexpr bool reads_bytes(std::type_identity<std::tuple<P...>>) {
  using Replied = std::conditional_t<std::is_void_v<Reply>, bool, Reply>;
  return may_be_large<std::tuple<Replied, P...>>() && !(std::is_base_of_v<StreamBase, P> || ...);
}
template <class Method>
concept ReadsBytes = reads_bytes<typename Awaited<typename Signature<Method>::Returns>::type>(
    std::type_identity<typename Signature<Method>::Arguments>());

// It is `bytes` for a caller that decodes the reply itself.
enum class ReplyAs : bool { term, bytes };

}  // namespace detail

template <class Self, class State = NoState>
class Actor : public ActorBase {
 public:
  InitResult init(const Term& argument) override {
    if constexpr (can_call_setup()) {
      using Arguments = typename detail::Signature<decltype(&Self::setup)>::Arguments;
      static_assert(
          !requires { Codec<detail::ReplyOf<&Self::setup>>::kIsOkOrError; },
          "the result of setup is ignored: throw Exit to fail the start");
      const auto started =
          invoke(&Self::setup, std::span(&argument, std::tuple_size_v<Arguments>), nullptr);
      if (!started) return stop(tuple(atom("bad_argument"), binary(started.error())));
    }
    return ok();
  }

  CallReaction handle_call(const Term& request, const From& from) override {
    Outcome outcome = dispatch(request, &from);
    if (outcome) return std::move(outcome).value();
    return reply(tuple(atom("error"), tuple(atom("bad_request"), binary(outcome.error()))));
  }
  Reaction handle_cast(const Term& request) override { return handle_without_reply(request, true); }
  Reaction handle_info(const Term& message) override { return handle_without_reply(message); }

  std::optional<Term> save_state() override {
    if constexpr (std::is_same_v<State, NoState>) return stored_;
    else return stored_.restore(detail::saved_term(state));
  }
  void load_state(const Term& saved) override {
    if constexpr (std::is_same_v<State, NoState>) stored_ = saved;
    else state = decode_saved(saved, stored_);
  }

 protected:
  // Saves the state when the running handler has finished, and holds its reply until the store has
  // it. If the write fails, the call exits with {:no_checkpoint, why}. A server on demand saves
  // each change without this.
  void checkpoint() { wants_checkpoint_ = true; }

  // Converts a saved state, such as the one that conflict() receives. Throws Exit with the reason
  // {bad_state, Text} if it cannot.
  State state_from(const Term& saved) {
    detail::StoredForm unused;
    return decode_saved(saved, unused);
  }

  // What moves with the worker, and what a checkpoint saves. Declare its type with SR_STATE or
  // SR_STRUCT_STATE (described.h). A saved state that the class could not save again without a loss
  // is refused (stored_form.h).
  //
  // A server on demand encodes it after each handler, to see whether it has changed. It skips that
  // after a const handler, which therefore must not write through a mutable member or a pointer.
  // It never skips it if the class overrides save_state() or a `handle_` callback.
  [[no_unique_address]] State state{};

 private:
  using Outcome = Result<CallReaction>;

  // These are members, since the class may have declared Actor a friend.
  static constexpr bool can_call_setup() {
    return requires {
      requires std::tuple_size_v<typename detail::Signature<decltype(&Self::setup)>::Arguments>
      <= 1;
    };
  }
  static constexpr bool can_call_upgrade() {
    return requires(Self & actor, std::int64_t version, const Term& old) {
      { actor.upgrade(version, old) } -> std::convertible_to<State>;
    };
  }

  static constexpr void check_hooks() {
    static_assert(can_call_setup() || !detail::HasSetup<Self>,
                  "setup must be a member function with at most one parameter, and public");
    static_assert(
        can_call_upgrade() || std::is_same_v<State, NoState> || !detail::HasUpgrade<Self>,
        "upgrade must be `State upgrade(std::int64_t version, const Term& old)`, and public");
    static_assert(std::is_convertible_v<Self*, Activated*> ||
                      (!std::is_base_of_v<Activated, Self> &&
                       (!detail::HasActivate<Self> || detail::has_handler<Self>("activate"))),
                  "activate() needs Activated as a public base");
    static_assert(
        std::is_convertible_v<Self*, UpgradesRows*> || !requires { &Self::upgrade_row; },
        "upgrade_row() needs UpgradesRows as a public base");

    using Variables =
        boost::mp11::mp_eval_or<boost::mp11::mp_list<>, detail::PublicVariables, Self>;
    static_assert(boost::mp11::mp_empty<Variables>::value,
                  "SR_HANDLERS lists a member that is not a function");
    detail::check_callbacks<Self>();
  }

  SR_PER_LIBRARY State decode_saved(const Term& saved, detail::StoredForm& form) {
    if constexpr (can_call_upgrade()) {
      static_assert(
          requires { Codec<State>::kVersion; },
          "upgrade needs a state with a version: declare it with SR_STATE or SR_STRUCT_STATE");
      const std::int64_t version = detail::version_of(saved);
      if (version < Codec<State>::kVersion) {
        form = {};
        return static_cast<Self&>(*this).upgrade(version, saved);
      }
    }
    auto loaded = detail::from_stored<State>(saved, detail::StoredForm::keeps_later_fields());
    auto checked = loaded ? detail::StoredForm::of_state(saved, detail::saved_term(*loaded))
                          : Error{loaded.error()};
    if (!checked) throw Exit{tuple(atom("bad_state"), binary(checked.error()))};
    form = std::move(checked).value();
    return std::move(loaded).value();
  }

  std::optional<Result<Term>> reencoded(const Term& saved) const override {
    if constexpr (std::is_same_v<State, NoState> || !detail::KeepsSaveState<Self, Actor>)
      return std::nullopt;
    else return detail::reencoded<State>(saved, false);
  }

  Term nested_defaults() const override { return detail::NestedDefaults::of<State>(); }

  Reaction handle_without_reply(const Term& message, bool is_cast = false) {
    const Outcome outcome = dispatch(message, nullptr);
    // No code of the class has run, so its object can stay.
    if (!outcome && detail::OnlyHasHandlers<Self, Actor> && is_self() &&
        refuse_delivery(outcome.error()))
      return noreply();
    if (!outcome) detail::fail_if_durable(outcome.error());
    if (!outcome && is_cast) detail::fail_if_transferred(outcome.error());
    if (!outcome) process().log(Severity::warning, "message dropped: " + outcome.error());
    return noreply();
  }

  template <class Visitor>
  static void for_each_handler(Visitor&& visit) {
    boost::mp11::mp_for_each<detail::Handlers<Self>>(std::forward<Visitor>(visit));
  }

  // `from` is null unless the message is a call.
  Outcome dispatch(const Term& message, const From* from) {
    check_hooks();
    const bool is_tagged = message.is_tuple() && message.size() > 0;
    const Term& name = is_tagged ? message[0] : message;
    const auto arguments = is_tagged ? message.elements().subspan(1) : std::span<const Term>();
    if (!name.is_atom()) return unknown(message);

    const std::string_view wanted = detail::handler_for<Self>(name.atom_name());
    std::optional<Outcome> outcome;
    for_each_handler([&](auto handler) {
      if (outcome || wanted != handler.name) return;
      begin_handler(handler.pointer);
      outcome.emplace(invoke(handler.pointer, arguments, from));
    });
    if (!outcome) return unknown(message);
    if (!*outcome) return Error{std::string(name.atom_name()) + ": " + outcome->error()};
    return *std::move(outcome);
  }

  std::optional<CallReaction> call_from_bytes(std::string_view request, const Term& bytes,
                                              const From& from) override {
    if (!detail::KeepsHandleCall<Self, Actor> || !is_self()) return std::nullopt;

    const std::string_view wanted = detail::handler_for<Self>(request);
    std::optional<CallReaction> result;
    for_each_handler([&](auto handler) {
      using Method = std::remove_const_t<decltype(handler.pointer)>;
      if constexpr (detail::ReadsBytes<Method>) {
        if (result || wanted != handler.name) return;
        auto arguments =
            detail::ValueReader(bytes).read_whole<typename detail::Signature<Method>::Arguments>(
                []<class T>(std::type_identity<T>) { return detail::omitted<T>(); });
        if (!arguments) return;
        begin_handler(handler.pointer);
        result = run_method(handler.pointer, *arguments, &from, detail::ReplyAs::bytes);
      }
    });
    return result;
  }

  std::optional<std::int64_t> state_to_bytes(
      [[maybe_unused]] detail::TermWriter& out,
      [[maybe_unused]] detail::WithVersion version) const override {
    if constexpr (detail::DirectFields<State, detail::AsState> && detail::may_be_large<State>()) {
      if (!detail::KeepsSaveState<Self, Actor> || !is_self() || !stored_.keeps_nothing())
        return std::nullopt;
      detail::ValueWriter<detail::Purpose::state>(out).write_whole(state, version);
      return std::int64_t{Codec<State>::kVersion};
    } else {
      return std::nullopt;
    }
  }

  // A class that is derived from Self may override a callback too.
  bool is_self() const {
#ifdef __cpp_rtti
    return typeid(*this) == typeid(Self);
#else
    return std::is_final_v<Self>;
#endif
  }

  template <class Method>
  void begin_handler(Method) const {
    using Handler = detail::Signature<Method>;
    note_handler(Handler::kIsConst && detail::OnlyHasHandlers<Self, Actor> && is_self(),
                 detail::kIsTask<typename Handler::Returns>);
  }

  static Error unknown(const Term& message) {
    std::string names;
    for_each_handler([&](auto handler) {
      (names += names.empty() ? "" : ", ") += detail::request_name<Self>(handler);
    });
    Mismatch mismatch;
    mismatch.expected("one of the requests " + names, message);
    return {mismatch.text()};
  }

  template <class Method>
  Outcome invoke(Method method, std::span<const Term> terms, const From* from) {
    using Arguments = typename detail::Signature<Method>::Arguments;
    static_assert(detail::Signature<Method>::kTakesRvalues,
                  "a handler cannot change its caller's argument: take it by value or by const "
                  "reference, and return the result");
    Result<Arguments> arguments = detail::decode_arguments(terms, std::type_identity<Arguments>());
    if (!arguments) return Error{arguments.error()};
    return run_method(method, *arguments, from, detail::ReplyAs::term);
  }

  template <class Method, class Arguments>
  CallReaction run_method(Method method, Arguments& arguments, const From* from,
                          [[maybe_unused]] detail::ReplyAs form) {
    using Returns = typename detail::Signature<Method>::Returns;
    if constexpr (detail::kIsTask<Returns>) {
      run(complete(method, std::move(arguments), from ? std::optional(*from) : std::nullopt, form));
      return noreply();
    } else if constexpr (std::is_void_v<Returns>) {
      call_method(method, arguments);
      return reaction(atom("ok"), from);
    } else {
      return reaction(reply_term<Method>(call_method(method, arguments), form), from);
    }
  }

  template <class Method, class Value>
  static Term reply_term(const Value& value, [[maybe_unused]] detail::ReplyAs form) {
    if constexpr (detail::ReadsBytes<Method> && detail::may_be_large<Value>()) {
      if (form == detail::ReplyAs::bytes) {
        detail::TermWriter out;
        detail::ValueWriter<detail::Purpose::reply>(out).write_whole(value);
        if (std::optional<Term> encoded = encoded_reply(out)) return *std::move(encoded);
      }
    }
    return as_term(value);
  }

  template <class Method, class Arguments>
  decltype(auto) call_method(Method method, Arguments& arguments) {
    return std::apply(
        [&](auto&... each) -> decltype(auto) {
          if constexpr (std::is_pointer_v<Method>) return method(std::move(each)...);
          else return (static_cast<Self&>(*this).*method)(std::move(each)...);
        },
        arguments);
  }

  CallReaction reaction(Term value, const From* from) {
    const bool saves = std::exchange(wants_checkpoint_, false);
    if (saves && from == nullptr) GenServer::checkpoint();
    return Reply{std::move(value), saves};
  }

  // The arguments live here, so a coroutine may take them by reference.
  template <class Method, class Arguments>
  Task<> complete(Method method, Arguments arguments, std::optional<From> from,
                  [[maybe_unused]] detail::ReplyAs form) {
    using Value = typename detail::Signature<Method>::Returns::Value;
    Term value = atom("ok");
    try {
      if constexpr (std::is_void_v<Value>) co_await call_method(method, arguments);
      else value = reply_term<Method>(co_await call_method(method, arguments), form);
    } catch (const StreamCancelled&) { value = tuple(atom("error"), atom("cancelled")); }
    if (std::exchange(wants_checkpoint_, false)) reply_after_checkpoint(from, std::move(value));
    else if (from) reply(*from, std::move(value));
  }

  // A class without a state passes on the one that it was given.
  std::conditional_t<std::is_same_v<State, NoState>, std::optional<Term>, detail::StoredForm>
      stored_;
  bool wants_checkpoint_ = false;
};

}  // namespace supervisorring
