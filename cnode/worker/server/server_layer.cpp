#include "worker/server/server_layer.h"

#include <algorithm>
#include <memory>
#include <string>

#include "otp/node/ring_time.h"
#include "otp/term/answer.h"
#include "otp/term/extent.h"
#include "supervisorring/actor_base.h"
#include "supervisorring/external_format.h"
#include "supervisorring/stored_form.h"
#include "supervisorring/term_cursors.h"
#include "worker/child/child_strand.h"
#include "worker/child/later_fields.h"
#include "worker/rows/row_format.h"
#include "worker/server/takeover.h"

namespace supervisorring {
namespace {

constexpr const char* kStateVersion = "__version__";
// Workers that do not wait for their calls can pass one on for ever, and its id must not grow so.
constexpr int kMaxInnerDepth = 64;
// The call itself reads the clock a moment later.
constexpr Duration kInnerCallStarts = std::chrono::seconds(1);

Time system_time() {
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  return {std::chrono::steady_clock::now(), std::chrono::ceil<std::chrono::microseconds>(wall)};
}

const Term* version_in(const Term& state) {
  return state.is_map() ? state.find(kStateVersion) : nullptr;
}

// The state of an Actor has its version in it, and the record has it beside the state.
Term with_version(const Term& state, const std::optional<Term>& version) {
  std::vector<Term::Pair> pairs;
  for (const Term::Pair& pair : state.pairs())
    if (!pair.first.is_atom(kStateVersion)) pairs.push_back(pair);
  if (version) pairs.emplace_back(atom(kStateVersion), *version);
  return Term::map(std::move(pairs));
}

struct VersionedState {
  Term version, state;
};

VersionedState version_and_state(const Term& state) {
  const Term* const version = version_in(state);
  if (version == nullptr) return {integer(1), state};
  return {*version, with_version(state, std::nullopt)};
}

Snapshot snapshot_of(const TermOrSnapshot& saved) {
  if (const auto* const snapshot = std::get_if<Snapshot>(&saved)) return *snapshot;
  const auto [version, state] = version_and_state(std::get<Term>(saved));
  return Snapshot::of(version, state);
}

Term saved_state_of(const TermOrSnapshot& saved) {
  const auto* const snapshot = std::get_if<Snapshot>(&saved);
  if (snapshot == nullptr) return std::get<Term>(saved);
  return with_version(decode_body(snapshot->bytes.bytes()).value().term, snapshot->version);
}

bool is_same_state(const TermOrSnapshot& a, const TermOrSnapshot& b) {
  if (std::holds_alternative<Term>(a) && std::holds_alternative<Term>(b))
    return detail::is_identical(std::get<Term>(a), std::get<Term>(b));
  const Snapshot first = snapshot_of(a), second = snapshot_of(b);
  return first.version == second.version && first.bytes == second.bytes;
}

constexpr std::string_view kSavesNothing = "the C++ class saves no state";

[[noreturn]] void refuse_state(std::string_view text) {
  throw GenServer::Exit{tuple(atom("bad_state"), binary(text))};
}

[[noreturn]] void refuse_format() {
  throw GenServer::Exit{tuple(atom("bad_state"), atom("unknown_format"))};
}

ServerRecord record_to_load(const Term& term) {
  auto record = ServerRecord::from(term);
  if (!record) refuse_format();
  return *std::move(record);
}

// The next activation could not decode a record with such a state or reply.
void refuse_if_too_deep(const Term& saved) {
  if (const auto cause = too_deep_to_share(measure(saved)))
    throw GenServer::Exit{unsupported_term(*cause)};
}

const Term* find_transient(const Term& state) {
  for (std::vector<const Term*> left{&state}; !left.empty();) {
    const Term& term = *left.back();
    left.pop_back();
    if (term.is_pid() || term.type() == TermType::fun) return &term;
    if (term.is_map()) {
      for (const auto& [key, value] : term.pairs()) left.insert(left.end(), {&key, &value});
    } else if (term.is_tuple() || term.type() == TermType::list) {
      for (const Term& element : term.elements()) left.push_back(&element);
    }
  }
  return nullptr;
}

void warn_of_pids(ChildStrand& strand, const Term& state, BytesView encoded) {
  // NEW_PID_EXT and SMALL_ATOM_UTF8_EXT begin each encoded pid, and each closure contains a pid.
  constexpr BytesView kPidTags = "\x58\x77";
  const Term* const found = encoded.contains(kPidTags) ? find_transient(state) : nullptr;
  if (found == nullptr || !claim_hint(ServerHint::transient_state, strand.worker().module)) return;
  strand.log(
      LogLevel::warning,
      "the saved state contains " + to_text(*found, 100) +
          ". A pid is dead after a restart, and a fun fails after a deploy. Keep them outside the "
          "state.");
}

// An Actor without a state gives none until it has been given one.
bool saves_nothing(GenServer& worker, bool had_state_before_load) {
  return !had_state_before_load &&
         (dynamic_cast<ActorBase*>(&worker) != nullptr || !worker.save_state());
}

int inner_depth(const Term& key) {
  int depth = 0;
  for (const Term* link = &key; server::is_inner(*link); link = &server::outer_key(*link)) ++depth;
  return depth;
}

}  // namespace

std::chrono::microseconds exact_wall_time(const ChildStrand& strand) {
  const StrandHome& home = strand.home();
  const Time time = home.clock ? home.clock() : system_time();
  return home.ring_time ? home.ring_time->at(time) : time.wall;
}

std::chrono::microseconds timer_time(const ChildStrand& strand) {
  const std::chrono::milliseconds of_test(strand.home().test_clock_ms.load());
  return of_test.count() != 0 ? of_test : exact_wall_time(strand);
}

WallMs wall_time(const ChildStrand& strand) {
  return WallMs{exact_wall_time(strand) / std::chrono::milliseconds(1)};
}

// ---- activation ------------------------------------------------------------------------------

Term ServerLayer::current_state(GenServer& worker) {
  std::optional<Term> state = worker.save_state();
  if (!state) return unclaimed_;
  if (!unclaimed_.is_atom("nil")) unclaimed_ = atom("nil");
  return *std::move(state);
}

TermOrSnapshot ServerLayer::state_after_handler(GenServer& worker) {
  const ActorBase* const actor = strand_.actor();
  if (actor == nullptr) return current_state(worker);

  const auto* const last = std::get_if<Snapshot>(&state_);
  detail::TermWriter out(last != nullptr ? last->size() + last->size() / 16 : 0);
  const std::optional<std::int64_t> version = actor->state_to_bytes(out, detail::WithVersion::no);
  std::optional<Bytes> written = version ? out.take() : std::nullopt;
  if (!written) return current_state(worker);

  const auto bytes = std::make_shared<const Bytes>(*std::move(written));
  if (const Term parts = out.other_terms(); !parts.is_nil()) warn_of_pids(strand_, parts, *bytes);
  return Snapshot{integer(*version), Term::binary_view(BytesView(*bytes).substr(1), bytes)};
}

void ServerLayer::activate(GenServer& worker, const std::optional<Term>& record,
                           const InitialRows& initial_rows) {
  phase_ = Phase::loading;
  staged_rows_.reset();
  if (record) load(worker, record_to_load(*record));
  run_activate(worker, initial_rows);
}

void ServerLayer::load(GenServer& worker, const ServerRecord& record) {
  const Term &version = record.version(), &state = record.state();
  const std::optional<Term> initial = worker.save_state();
  const bool has_version = initial && version_in(*initial) != nullptr && state.is_map();
  if (!has_version && version != integer(1))
    throw GenServer::Exit{tuple(atom("bad_state"), tuple(atom("version"), version))};
  if (version_in(state) != nullptr) refuse_state("__version__: the key is reserved");

  unclaimed_ = state;
  take_rows(record.term());
  takes_over_ = takes_over_ || record.is_takeover();
  worker.load_state(has_version ? with_version(state, version) : state);
  if (!takeover::is_empty_state(state) && saves_nothing(worker, initial.has_value()))
    refuse_state(kSavesNothing);
}

void ServerLayer::replace_state(GenServer& worker, const Term& state) {
  const std::optional<Term> before = worker.save_state();
  const auto* const actor = dynamic_cast<ActorBase*>(&worker);
  // An Actor without a state gives back the empty one that it has loaded.
  if (!before ||
      (actor != nullptr && takeover::is_empty_state(*before) && !actor->reencoded(state)))
    refuse_state(kSavesNothing);
  const Term* const version = version_in(*before);
  const bool lacks_version = version != nullptr && state.is_map() && version_in(state) == nullptr;
  worker.load_state(lacks_version ? with_version(state, *version) : state);
}

Result<Term> ServerLayer::check_import(GenServer& worker, const Term& state) {
  // Any other class may rely on its init().
  const auto* const actor = dynamic_cast<ActorBase*>(&worker);
  if (actor == nullptr || !actor->reencoded(state)) {
    if (actor != nullptr && !takeover::is_empty_state(state) && !worker.save_state())
      return Error{std::string(kSavesNothing)};
    return comparable(state);
  }

  const Term own = version_and_state(worker.save_state().value()).version;
  if (version_in(state) != nullptr && *version_in(state) != own)
    return Error{"__version__: expected " + to_text(own)};
  const Result<Term> encoded = *actor->reencoded(state);
  const auto form = encoded ? detail::StoredForm::of(state, *encoded) : Error{encoded.error()};
  if (!form) return Error{form.error()};
  return tuple(own, version_and_state(state).state);
}

ServerLayer::Used ServerLayer::check_example(GenServer& worker, const ServerRecord& example) {
  const Term& state = example.state();
  const std::optional<Term> initial = worker.save_state();
  if (!initial) {
    worker.load_state(state);
    if (saves_nothing(worker, false)) refuse_state(kSavesNothing);
    return Used::yes;
  }

  // Only a state with a version has a fixed set of keys.
  const Term* const version = version_in(*initial);
  if (version == nullptr || *version != example.version() || !state.is_map()) return Used::no;
  for (const auto& [key, value] : state.pairs())
    if (!key.is_atom("__struct__") && initial->find(key) == nullptr)
      refuse_state(key.as_text().value_or(to_text(key)) +
                   ": it would be dropped, since the C++ type lacks it");

  // A value that the type cannot hold is a fault of that one state.
  const auto* const actor = dynamic_cast<ActorBase*>(&worker);
  const auto encoded = actor != nullptr ? actor->reencoded(state) : std::nullopt;
  if (!encoded || !*encoded) return Used::no;
  if (const auto field = detail::StoredForm::dropped_field(state, **encoded)) refuse_state(*field);
  return Used::no;
}

void ServerLayer::take_rows(const Term& record) {
  const ServerRecord parsed = record_to_load(record);
  messages_.reset();
  try {
    const auto rows = parsed.side_rows();
    if (MessageTable::has_any(rows)) messages(rows);
    std::size_t bytes = 0;
    for (const store::SideRow& row : rows) bytes += row.bytes.size();
    const server_report::Loaded loaded{std::make_shared<RequestTable>(parsed.requests(), rows),
                                       messages_ != nullptr, bytes};
    // It goes ahead of the activation's report, since the activation may read rows.
    strand_.act(child_action::ServerReport{{loaded}});
  } catch (const BadTerm&) { refuse_format(); }

  // The ledger has dropped its list with the old requests.
  add_defaults(later_fields::merged_defaults(parsed.defaults(), std::exchange(defaults_, {})));
  own_row_bytes_ = parsed.own_row_bytes();
  stored_ = parsed.is_deleted() ? Stored::deletion : Stored::state;
}

void ServerLayer::add_defaults(const Term& structs) {
  if (structs.is_nil()) return;
  const Term merged = later_fields::merged_defaults(defaults_, structs);
  if (merged == defaults_) return;
  // Most servers share the list of their class.
  defaults_ = merged == structs ? structs : merged;
  report_.emplace_back(server_report::DefaultsChanged{defaults_});
}

Term ServerLayer::comparable(const Term& term) {
  if (const auto record = ServerRecord::from(term))
    return tuple(record->version(), record->state());
  const auto [version, state] = version_and_state(term);
  return tuple(version, state);
}

void ServerLayer::reactivate(GenServer& worker, const InitialRows& initial_rows) {
  phase_ = Phase::loading;
  if (job_.deletes) unclaimed_ = atom("nil");
  // A change by activate() that was never saved is made again, together with its posts.
  else if (stored_ == Stored::state || !activation_has_changed_)
    worker.load_state(saved_state_of(state_));
  run_activate(worker, initial_rows);
}

void ServerLayer::run_activate(GenServer& worker, const InitialRows& initial_rows) {
  const Term loaded = current_state(worker);
  state_ = loaded;
  phase_ = Phase::activating;
  if (const ActorBase* const actor = strand_.actor()) add_defaults(actor->nested_defaults());
  if (stored_ != Stored::state || job_.deletes)
    for (const auto& [name, value] : initial_rows) stage_row(name, value);

  auto* const activated = dynamic_cast<Activated*>(&worker);
  if (activated != nullptr) activated->activate();
  state_ = activated != nullptr ? current_state(worker) : loaded;
  report_activation(loaded);
}

void ServerLayer::finish_setup(GenServer& worker) {
  report_activation(saved_state_of(std::exchange(state_, current_state(worker))));
}

void ServerLayer::report_activation(const Term& loaded) {
  using enum server_report::Activation;
  phase_ = Phase::active;
  activation_awaits_step_ = staged_rows_ != nullptr;
  if (activation_awaits_step_) state_ = loaded;

  const auto how = job_.deletes ? deleted : is_same_state(state_, loaded) ? unchanged : changed;
  // The request that has deleted the server is saved together with the new object's state.
  if (job_.deletes)
    report_.emplace_back(server_report::Step{job_.from, std::nullopt, job_.inner_calls_kept_until});
  report_.emplace_back(server_report::Activated{how, snapshot_of(state_)});
  if (how != unchanged) activation_has_changed_ = how == changed;
  if (job_.deletes) stored_ = Stored::deletion;
  if (job_.deletes) own_row_bytes_ = 0;
  if (job_.deletes && messages_) messages_->drop_own();
  if (messages_ && messages_->is_staged()) report_edits();
  hold_posts();
  report_replies();
  if (job_.deletes)
    report_.emplace_back(server_report::FailDeferred{tuple(atom("shutdown"), atom("deleted"))});
  job_ = {};
}

Term ServerLayer::state_in(const Term& record) {
  const auto parsed = ServerRecord::from(record);
  if (!parsed) return record;
  const Term& state = parsed->state();
  return state.is_map() ? with_version(state, parsed->version()) : state;
}

server_report::Contents ServerLayer::last_good() const {
  const auto [version, state] = version_and_state(saved_state_of(state_));
  return {version, state, messages_ ? messages_->side_rows() : std::vector<store::SideRow>()};
}

// ---- timers and messages ---------------------------------------------------------------------

MessageTable& ServerLayer::messages(std::span<const store::SideRow> side_rows) {
  if (messages_) return *messages_;
  const Term origin = tuple(strand_.make_ref(), to_term(wall_time(strand_)));
  messages_ = std::make_unique<MessageTable>(binary(external_form(origin)), side_rows);
  return *messages_;
}

void ServerLayer::close_posts() {
  posts_ = Posts::refused;
  job_.activation_posts.clear();
  held_.clear();
  staged_rows_.reset();
  activation_awaits_step_ = false;
}

bool ServerLayer::post(const TablePost& operation) {
  if (posts_ == Posts::held) {
    job_.activation_posts.push_back(operation);
    return true;
  }
  report_held();
  // The first row stores the server, so what its activation has posted goes along.
  if (!held_.empty()) force_save();
  stage_held();
  return messages().post(operation);
}

bool ServerLayer::postpone(std::chrono::milliseconds delay) {
  if (!job_.is_delivery || !messages_->postpone()) return false;
  job_.replies.front().second = tuple(atom("postponed"), integer(delay.count()));
  return true;
}

// A suspended setup() is still part of the activation.
void ServerLayer::hold_posts() {
  if (posts_ != Posts::held) return;
  for (TablePost& each : std::exchange(job_.activation_posts, {})) held_.push_back(std::move(each));
  if (!strand_.is_suspended()) posts_ = Posts::staged;
}

void ServerLayer::stage_held() {
  for (const TablePost& operation : std::exchange(held_, {})) messages().ensure(operation);
}

void ServerLayer::report_held() {
  if (held_.empty() || stored_ != Stored::state || activation_awaits_step_) return;
  stage_held();
  if (messages_->is_staged()) report_edits();
}

void ServerLayer::prepare_handoff() {
  if (activation_has_changed_ && stored_ == Stored::nothing) stored_ = Stored::state;
  report_held();
}

void ServerLayer::report_edits() {
  if (stored_ == Stored::nothing) stored_ = Stored::state;
  report_.emplace_back(
      server_report::RowsEdited{messages_->commit(), !messages_->empty(), messages_->fullness()});
}

std::optional<ServerLayer::DueMessage> ServerLayer::serve_dispatcher(const Term& request) {
  report_held();
  const auto [reply, writes, job] = messages().serve(request, wall_time(strand_));
  if (!job) {
    if (writes) {
      report_edits();
      // That write may be the first one, for which the activation's posts have waited.
      report_held();
    } else if (messages_->is_staged()) {
      report_.emplace_back(server_report::RowsErased{messages_->commit(), !messages_->empty(),
                                                     messages_->fullness()});
    }
    report_.emplace_back(server_report::DispatcherAnswered{job_.from, ok_answer(reply)});
    job_.has_no_handler = true;
    return {};
  }
  job_.is_delivery = true;
  job_.key.reset();
  job_.replies.emplace_back(job_.from, reply);
  const auto* const run = std::get_if<table::RunHandler>(&*job);
  if (run == nullptr) {
    delete_itself();
    return {};
  }
  return DueMessage{run->callback.is_atom("cast"), decode_whole(run->bytes.bytes()).value()};
}

// ---- the application's rows ------------------------------------------------------------------

Term ServerLayer::version() const {
  if (const auto* const snapshot = std::get_if<Snapshot>(&state_)) return snapshot->version;
  const Term* const version = version_in(std::get<Term>(state_));
  return version != nullptr ? *version : integer(1);
}

void ServerLayer::stage_row(Bytes name, const std::optional<Term>& value,
                            const durable::RowType& type) {
  add_defaults(type.nested_defaults);
  Term bytes = value ? binary(row_format::encode({version(), *value})) : Term();
  auto staged = staged_rows_ ? staged_rows_ : std::make_shared<StagedRows>();
  // It may throw, and then nothing is staged.
  staged->stage(std::move(name), std::move(bytes), StagedRows::Counts{phase_ == Phase::active},
                type.reencode);
  staged_rows_ = std::move(staged);
}

void ServerLayer::stage_deletions(const Term& rows) {
  if (rows.is_nil()) return;
  if (!staged_rows_) staged_rows_ = std::make_shared<StagedRows>();
  staged_rows_->delete_read(rows);
}

void ServerLayer::report_own_rows(std::size_t total_bytes) {
  own_row_bytes_ = total_bytes;
  const auto staged = std::exchange(staged_rows_, nullptr);
  report_.emplace_back(server_report::OwnRowsChanged{{staged, &staged->changes()}, total_bytes});
}

// ---- one message -----------------------------------------------------------------------------

bool ServerLayer::begin_call(const Term& from, const ServerCall& call, WallMs deadline) {
  // The factor leaves a margin, since the average hides the slow runs of a handler.
  if (deadline != WallMs{} && wall_time(strand_) + 2 * handler_time_ >= deadline) {
    report_.emplace_back(server_report::Answered{from, atom("late")});
    return false;
  }
  job_.began = strand_.home().now();
  job_.from = from;
  job_.callers = call.blocked.value_or(Term());
  if (call.id) {
    job_.key = call.id->key;
    job_.keep = call.id->keep_until;
  }
  return true;
}

void ServerLayer::answer_unhandled(const Term& value) {
  report_.emplace_back(server_report::Answered{job_.from, ok_answer(value)});
  job_.has_no_handler = true;
}

void ServerLayer::note_outdated() {
  const bool has_left_no_trace = job_.key && !job_.has_stepped && job_.inner_calls.empty();
  report_.emplace_back(server_report::Outdated{has_left_no_trace ? job_.from : Term()});
}

void ServerLayer::refuse_delivery(const Term& reason) {
  messages_->roll_back();
  count_crash(reason);
  report_.emplace_back(server_report::FailIfOpen{job_.from, reason});
  job_.replies.clear();
  job_.has_no_handler = true;
}

void ServerLayer::begin_cast() {
  job_.began = strand_.home().now();
  report_.emplace_back(server_report::CastBegun{});
}

Term ServerLayer::inner_call(const Term& target, Duration timeout, bool blocks) {
  const Duration lasts =
      std::min<Duration>(timeout, server::kLongestTimeout) + server::kClockSkew + kInnerCallStarts;
  job_.inner_calls_kept_until = std::max(job_.inner_calls_kept_until, wall_time(strand_) + lasts);
  const bool derives = job_.key && (blocks || inner_depth(*job_.key) < kMaxInnerDepth);
  const Term own = tuple(strand_.child().supervisor, strand_.child().id);
  const Term key = tuple(atom("$inner"), derives ? *job_.key : strand_.make_ref(), own,
                         integer(job_.inner_calls[target]++));
  std::vector<Term> blocked;
  if (blocks) {
    blocked.assign(job_.callers.elements().begin(), job_.callers.elements().end());
    blocked.push_back(own);
  }
  return tuple(key, to_term(derives ? job_.keep : WallMs{}), Term::list(std::move(blocked)));
}

// Returns what has to be saved, if anything.
std::optional<Snapshot> ServerLayer::take_state(TermOrSnapshot state, bool must_save) {
  const Term* const term = std::get_if<Term>(&state);
  if (!must_save && is_same_state(state, state_)) {
    // The next comparison would have to encode the Term of the activation again.
    if (term == nullptr && std::holds_alternative<Term>(state_)) state_ = std::move(state);
    return std::nullopt;
  }

  Snapshot snapshot = snapshot_of(state);
  if (const std::size_t size = snapshot.size(); size > server::kMaxStateBytes)
    throw GenServer::Exit{tuple(atom("not_saved"), binary("the state has " + std::to_string(size) +
                                                          " bytes, and the limit is 1 MiB"))};
  if (term != nullptr) {
    // Each level takes at least a byte, so a small state need not be measured.
    if (snapshot.size() > kMaxSharedDepth) refuse_if_too_deep(*term);
    warn_of_pids(strand_, *term, snapshot.bytes.bytes());
  }
  state_ = std::move(state);
  return snapshot;
}

void ServerLayer::step(GenServer& worker) {
  has_stepped_ = true;
  // With a fresh snapshot, the record's version is never below that of a row.
  if (staged_rows_) force_save();
  // The posts of the activation count as a change of the first request. Any other step would bring
  // back a server that has deleted itself.
  const auto adds_row = [](const auto& post) {
    return !std::holds_alternative<table::Clear>(post);
  };
  if (job_.began && stored_ != Stored::state && std::ranges::any_of(held_, adds_row)) force_save();
  const bool only_read = job_.reads && !job_.may_change && !job_.must_save;
  std::optional<TermOrSnapshot> state;
  if (!only_read) state = state_after_handler(worker);
  for (const auto& [from, reply] : job_.replies) refuse_if_too_deep(reply);
  const std::size_t row_bytes = staged_rows_ ? staged_rows_->total_after(own_row_bytes_) : 0;
  std::optional<Snapshot> snapshot;
  if (state) snapshot = take_state(*std::move(state), std::exchange(job_.must_save, false));
  report_.emplace_back(server_report::Step{job_.from, snapshot, job_.inner_calls_kept_until});
  job_.has_stepped = true;
  if (staged_rows_) report_own_rows(row_bytes);
  activation_awaits_step_ = false;
  if (messages_ && messages_->is_staged()) report_edits();
  if (std::exchange(activation_has_changed_, false) || snapshot) stored_ = Stored::state;
  hold_posts();
  report_held();
  report_replies();
}

void ServerLayer::report_replies() {
  if (!job_.effects.empty()) {
    report_.emplace_back(server_report::EffectsAdded{job_.effects.size()});
    effects_.splice(effects_.end(), job_.effects);
  }
  for (auto& [from, value] : std::exchange(job_.replies, {}))
    report_.emplace_back(server_report::Answered{from, ok_answer(std::move(value))});
}

bool ServerLayer::ends_with_step() const {
  if (job_.deletes) return false;
  // The dispatcher's write may be the first one, which must not lack the rows of init().
  if (job_.has_no_handler) return activation_awaits_step_ && stored_ == Stored::state;
  // A step would save a change by activate(), and so bring a deleted server back.
  return stored_ != Stored::deletion || stop_reason_ != tuple(atom("shutdown"), atom("passivated"));
}

bool ServerLayer::finish(GenServer& worker) {
  if (job_.has_no_handler) {
    if (ends_with_step()) step(worker);
    job_ = {};
    return true;
  }
  if (job_.deletes) {
    stop_reason_.reset();
    if (stored_ == Stored::state) stage_held();
    return false;
  }
  if (ends_with_step()) step(worker);
  if (job_.began) {
    if (stop_reason_ && is_abnormal_stop(*stop_reason_)) throw GenServer::Exit{*stop_reason_};
    const Duration took = strand_.home().now() - *job_.began;
    handler_time_ += (took - handler_time_) / 4;
    if (took >= server::kSlowCallback) report_.emplace_back(server_report::SlowRequest{took});
    idle_crashes_ = 0;
    if (job_.from.is_nil()) report_.emplace_back(server_report::CastDone{});
  }
  if (stop_reason_) give_up(*stop_reason_);
  else message_ = {};
  job_ = {};
  return true;
}

// A reply that the handler has made may show a state that is lost now.
bool ServerLayer::crashed(const Term& reason) {
  const Job job = std::exchange(job_, {});
  stop_reason_.reset();
  if (messages_) messages_->roll_back();
  report_held();
  count_crash(reason);
  message_ = {};
  if (job.key)
    report_.emplace_back(server_report::InnerCallsMade{job.from, job.inner_calls_kept_until});
  report_.emplace_back(server_report::FailIfOpen{job.from, reason});
  for (const auto& [from, value] : job.replies)
    report_.emplace_back(server_report::FailIfOpen{from, reason});
  report_.emplace_back(server_report::FailDeferred{reason});
  // A request that crashes is its caller's problem, and must not take the server from others.
  idle_crashes_ = job.began ? 0 : idle_crashes_ + 1;
  return idle_crashes_ <= server::kMaxIdleCrashes;
}

void ServerLayer::give_up(const Term& reason) {
  report_.emplace_back(server_report::FailIfOpen{job_.from, reason});
  if (job_.stops) report_.emplace_back(server_report::FailDeferred{reason});
  report_.emplace_back(server_report::StopAsked{reason});
  stop_reason_ = Term(reason);  // It may be that very reason.
}

// ---- effects ---------------------------------------------------------------------------------

void ServerLayer::run_effects(std::uint64_t count,
                              const std::function<void(const AfterSave&)>& run) {
  Job suspended = std::exchange(job_, {});
  const Posts posts = std::exchange(posts_, Posts::refused);
  for (; count > 0 && !effects_.empty(); --count) {
    run(effects_.front());
    effects_.pop_front();
  }
  report_replies();
  posts_ = posts;
  job_ = std::move(suspended);
}

void ServerLayer::keep_for_effects(const std::shared_ptr<GenServer>& replaced) {
  for (std::list<AfterSave>* const effects : {&effects_, &job_.effects})
    for (AfterSave& effect : *effects)
      if (!effect.replaced) effect.replaced = replaced;
}

void ServerLayer::drop_effects() {
  effects_.clear();
  job_.effects.clear();
}

}  // namespace supervisorring
