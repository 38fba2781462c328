#include "api/data/backup.h"

#include <array>

#include "api/data/backup_steps.h"
#include "api/data/delivery_pause.h"
#include "api/data/message_requests.h"
#include "api/data/store_proxy.h"
#include "api/data/unowned_data.h"
#include "api/rpc/answers.h"
#include "cluster/gossip/ring_message.h"
#include "cluster/views/remedies.h"
#include "otp/term/answer.h"
#include "storage/interface/record_pieces.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {
namespace {

// Returns the elements that follow the tag of a tuple, so that they get names. REQUIRES: it has N.
template <std::size_t N>
std::array<Term, N> fields_of(const Term& tagged) {
  std::array<Term, N> fields;
  for (std::size_t index = 0; index < N; ++index) fields.at(index) = tagged[index + 1];
  return fields;
}

// Returns the argument of {Tag, Argument}, or [] for any other term.
Term argument_of(const Term& term) { return term.is_tuple(2) ? term[1] : Term(); }

// REQUIRES: the request is {Tag, Supervisor, Id}.
ChildKey child_in(const Term& request) { return {request[1], request[2]}; }

TermAnswer to_operator(const RpcDone& done) {
  return [done](ProcessContext&, const Term& result) { done(result); };
}

using BackupStep = BackupSteps::Step;
const Term kNoArgument;

Term try_again(const std::string& why) { return tuple(atom("wait"), Term::binary(why)); }

Term snapshot_answer(const StoreResult& opened, const char* kind) {
  if (opened.is_temporary()) return try_again("the store answers " + to_text(opened.reason()));
  const Term answer = opened.to_term();
  return answer.is_tagged("ok", 2) ? tuple(atom("ok"), argument_of(answer), atom(kind)) : answer;
}

// While no member acknowledges a write, a barrier brings all on which any other can depend.
void open_while_held(ProcessContext& context, BackupSteps& steps, const RpcDone& done) {
  const Term hold = Term::unsigned_integer(context.random() >> 8);
  const ViewDriver& views = steps.parts().views;
  const auto finish = [&steps, hold, done](ProcessContext& in, const Term& answer) {
    steps.ask_all(in, BackupStep::release, hold, [](ProcessContext&, const Term&) {});
    done(answer);
  };
  const auto opened = [&views, finish, view = views.core().promised(), began = context.time().now](
                          ProcessContext& in, const StoreResult& result) {
    if (views.core().promised() != view) finish(in, try_again("the view keeps changing"));
    else if (in.time().now - began >= kLongestHold) finish(in, try_again("the node lags behind"));
    else finish(in, snapshot_answer(result, "consistent"));
  };
  steps.ask_all(context, BackupStep::hold, hold,
                [&steps, finish, opened](ProcessContext& in, const Term& missing) {
                  if (missing.is_nil())
                    steps.parts().stores.store.exports().open_snapshot(
                        in, Exports::Reads::committed, opened);
                  else finish(in, try_again(to_text(missing) + " does not answer"));
                });
}

// A rehearsal without the hold keeps a slow member from stalling the writes of all.
void rehearse_hold(ProcessContext& context, BackupSteps& steps, const RpcDone& done) {
  const auto caught_up = [&steps, done, began = context.time().now](ProcessContext& in,
                                                                    const StoreResult& result) {
    if (result && in.time().now - began < kLongestHold) open_while_held(in, steps, done);
    else done(try_again("the node lags behind, or another member is slow"));
  };
  steps.ask_all(context, BackupStep::ping, kNoArgument,
                [&steps, done, caught_up](ProcessContext& in, const Term& missing) {
                  if (missing.is_nil()) steps.parts().stores.records.after_barrier(in, caught_up);
                  else done(try_again(to_text(missing) + " does not answer"));
                });
}

void open_snapshot(ProcessContext& context, BackupSteps& steps, bool may_be_stale,
                   const RpcDone& done) {
  const BackupParts& parts = steps.parts();
  const auto open = [&](Exports::Reads reads, const char* kind) {
    parts.stores.store.exports().open_snapshot(
        context, reads, [kind, done](ProcessContext&, const StoreResult& result) {
          done(snapshot_answer(result, kind));
        });
  };
  if (!parts.stores.database && !parts.views.has_older_members()) {
    if (parts.ring.minority() || (may_be_stale && !parts.views.is_active()))
      return open(Exports::Reads::local, "stale");
    if (!parts.views.is_active()) return done(try_again("the node is in no view"));
    if (parts.stores.records.may_lag()) return rehearse_hold(context, steps, done);
  }
  open(Exports::Reads::committed, "consistent");
}

BackupSteps::Done when_taken(const char* otherwise, const RpcDone& done) {
  return [otherwise, done](ProcessContext&, const Term& missing) {
    done(missing.is_nil() ? atom("ok") : try_again(to_text(missing) + otherwise));
  };
}

// A node with states, or one that has heard of voters, has a cluster whose data the backup lacks.
bool knows_of_no_cluster(const BackupParts& parts) {
  const ClusterIdentity& identity = parts.identity;
  if (parts.stores.database) return parts.stores.database->session.lacks_tables();

  const ClusterIdentity::Facts& facts = identity.facts();
  return identity.state() == ClusterIdentity::State::open && !facts.situation.has_states &&
         (identity.uses_voters() || !facts.outlook.saves_without_voters);
}

void found_for_restore(ProcessContext& context, const BackupParts& parts, const RpcDone& done) {
  if (!parts.ring.settled() && !parts.ring.minority())
    return done(try_again("the node does not know its ring yet; check its join"));
  // Without the bar, callers would come in as soon as a bootstrap has created the tables.
  if (const auto& database = parts.stores.database;
      database && database->session.identity().empty() && !database->session.lacks_tables())
    return done(try_again("the node has not reached PostgreSQL yet"));

  if (knows_of_no_cluster(parts)) {
    const Result<bool> is_new = parts.views.bootstrap(context);
    if (!is_new) return done(error_text(is_new.error()));
    if (*is_new) parts.pause.bar_calls(context);
  }

  const bool is_ready = parts.pause.is_bar_stored() && !parts.identity.facts().is_ordered;
  done(is_ready ? atom("ok") : try_again("the cluster is being founded"));
}

void begin_restore(ProcessContext& context, BackupSteps& steps, const RpcDone& done) {
  // The bar of a restore is for callers only.
  ClusterIdentity& identity = steps.parts().identity;
  if (!identity.may_save() && !identity.facts().situation.is_restoring) {
    steps.parts().views.want_to_save(context);
    const std::string why = why_waits(identity);
    const bool is_final = !identity.may_found() || identity.facts().situation.is_beside_legacy;
    return done(is_final ? error_text(why) : try_again(why));
  }

  // The cluster of the backup may still run, or come back.
  identity.keep_apart();
  steps.parts().pause.begin_restore(
      context, [&steps, done](ProcessContext& in, const StoreResult& set) {
        if (set)
          steps.ask_all(in, BackupStep::pause, kNoArgument, when_taken(" does not answer", done));
        else done(try_again("the store answers " + to_text(set.reason())));
      });
}

// The step comes first, since it would abandon the deliveries that the end of the pause lets begin.
void end_restore(ProcessContext& context, BackupSteps& steps, const RpcDone& done) {
  DeliveryPause& pause = steps.parts().pause;
  if (!pause.is_set())
    return done(error_text("ringnode resume or another restore has ended the pause meanwhile"));

  steps.ask_all(context, BackupStep::resume, kNoArgument,
                [&pause, done](ProcessContext& in, const Term&) {
                  pause.end_restore(in, to_store_answer(done));
                });
}

void take_restore_step(ProcessContext& context, BackupSteps& steps, const Term& name,
                       const RpcDone& done) {
  const auto ask = [&](BackupStep step, const Term& argument, const char* otherwise) {
    steps.ask_all(context, step, argument, when_taken(otherwise, done));
  };
  if (name.is_atom("view")) return done(ok_answer(to_term(steps.parts().views.core().promised())));
  if (name.is_atom("found")) return found_for_restore(context, steps.parts(), done);
  if (name.is_atom("pause")) return begin_restore(context, steps, done);
  if (name.is_atom("start"))
    return ask(BackupStep::start, kNoArgument, " is still starting children");
  if (name.is_atom("quiet"))
    return ask(BackupStep::quiet, kNoArgument, " is still handling a timer or message");
  if (const Term view = argument_of(name); name.is_tagged("settle", 2) && view.is_int64())
    return ask(BackupStep::settle, view, " may still run children with old states");
  if (name.is_tagged("stop_servers", 2))
    return ask(BackupStep::stop_servers, argument_of(name), " does not answer");
  if (name.is_atom("resume")) return end_restore(context, steps, done);
  done(bad_argument());
}

// The epoch at the end is also above those that the members may be giving out in their views.
void export_pieces(ProcessContext& context, const BackupParts& parts, const Term& cursor,
                   const TermAnswer& then) {
  parts.stores.store.exports().export_page(
      context, cursor, [parts, then](ProcessContext& in, const StoreResult& result) {
        const Term page = result.to_term();
        if (!result) return then(in, page);
        const auto [pieces, next, count, total] = fields_of<4>(page);
        if (!next.is_tagged("done", 2)) return then(in, page);

        const Epoch epoch = std::max(Epoch{argument_of(next).to_int64()},
                                     first_epoch(parts.views.core().promised() + 1));
        then(in, tuple(atom("ok"), pieces, tuple(atom("done"), to_term(epoch)), count, total));
      });
}

struct JoinedPage {
  PieceJoiner joiner;
  std::vector<Term> records;
};

// Whoever asks for `export` would take a piece for a record.
void export_records(ProcessContext& context, const BackupParts& parts, const Term& cursor,
                    const std::shared_ptr<JoinedPage>& joined, const RpcDone& done) {
  export_pieces(context, parts, cursor, [=](ProcessContext& in, const Term& page) {
    if (!page.is_tagged("ok", 5)) return done(page);
    const auto [pieces, next, count, total] = fields_of<4>(page);
    if (const auto error = joined->joiner.join(pieces, joined->records))
      return done(error_text(error->text));
    if (joined->joiner.is_amid_record()) return export_records(in, parts, next, joined, done);
    done(tuple(atom("ok"), Term::list(std::move(joined->records)), next, count, total));
  });
}

void reserve_epochs(ProcessContext& context, const BackupParts& parts, const Term& number,
                    const RpcDone& done) {
  const Epoch epoch{number.as_int64().value_or(-1)};
  if (!may_be_reserved(epoch))
    return done(error_text("expected an epoch, got " + to_text(number, 100)));
  parts.stores.store.imports().reserve_epochs(context, epoch, to_store_answer(done));
}

struct PageImport {
  std::vector<BackupRecord> records;
  Imports::Overwrite overwrite;
  RpcDone done;
  bool lists_skipped = false;
  std::size_t next = 0;
  std::vector<Term> skipped = {};  // their positions
};

void import_rest(ProcessContext& context, const BackupParts& parts,
                 const std::shared_ptr<PageImport>& page) {
  std::span<const BackupRecord> slice = std::span(page->records).subspan(page->next);
  slice =
      slice.first(std::min(slice.size(), parts.stores.store.imports().max_records_per_import()));
  const auto first = static_cast<std::int64_t>(page->next);
  page->next += slice.size();
  const auto imported = [parts, page, first](ProcessContext& in, const StoreResult& result) {
    if (!result) return page->done(result.to_term());
    const Term& positions = result.value();
    for (const Term& position : positions.elements())
      page->skipped.push_back(integer(first + position.to_int64()));
    if (page->next < page->records.size()) import_rest(in, parts, page);
    else if (page->lists_skipped) page->done(ok_answer(Term::list(std::move(page->skipped))));
    else page->done(ok_answer(Term::unsigned_integer(page->skipped.size())));
  };
  parts.stores.store.imports().import(context, slice, page->overwrite, imported);
}

void import_records(ProcessContext& context, BackupSteps& steps, const Term& request,
                    const RpcDone& done) {
  const auto [terms, overwrite] = fields_of<2>(request);
  if (!terms.is_proper_list()) return done(bad_argument());
  const BackupParts& parts = steps.parts();
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  std::vector<BackupRecord> records;
  for (const Term& term : terms.elements()) {
    Result<BackupRecord> record = read_backup_record(term);
    if (!record) return done(error_text(record.error()));
    records.push_back(std::move(record).value());
  }
  PageImport page{std::move(records), Imports::Overwrite{overwrite.is_atom("true")}, done,
                  request.is_tagged("import_listing", 3)};
  import_rest(context, parts, std::make_shared<PageImport>(std::move(page)));
}

void begin_import(ProcessContext& context, const BackupParts& parts, const Term& request,
                  const RpcDone& done) {
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  const auto [number, record, overwrites] = fields_of<3>(request);
  const Imports::ImportId id{number.as_int64().value_or(0)};
  const Result<BackupRecord> state = read_backup_record(record);
  const Imports::Overwrite overwrite{overwrites.is_atom("true")};

  if (!state) return done(error_text(state.error()));
  if (state->kind != BackupRecord::Kind::state || !state->side_rows.empty())
    return done(error_text("expected a state without side rows"));
  parts.stores.store.imports().begin_import(context, id, *state, overwrite, to_store_answer(done));
}

void import_rows(ProcessContext& context, const BackupParts& parts, const Term& request,
                 const RpcDone& done) {
  const auto [number, piece] = fields_of<2>(request);
  const Imports::ImportId id{number.as_int64().value_or(0)};
  const Result<store::RowsPage> page = read_rows_piece(piece);
  if (!page) return done(error_text(page.error()));
  parts.stores.store.imports().import_rows(context, id, *page, to_store_answer(done));
}

void erase_states(ProcessContext& context, const BackupParts& parts, const Term& keys,
                  const RpcDone& done) {
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  PageImport page{{}, Imports::Overwrite::yes, done};
  for (const Term& key : keys.elements()) {
    if (!stored_key(key)) return done(error_text("expected a key, got " + to_text(key, 200)));
    const Term &supervisor = key[0], &id = key[1], part = key.is_tuple(3) ? key[2] : Term();
    page.records.push_back({BackupRecord::Kind::no_state, {supervisor, id}, part, {}});
  }
  import_rest(context, parts, std::make_shared<PageImport>(std::move(page)));
}

void delete_unowned(ProcessContext& context, const BackupParts& parts, const Term& request,
                    const RpcDone& done) {
  const auto [supervisor, ids] = fields_of<2>(request);
  if (!ids.is_proper_list()) return done(bad_argument());
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  if (!parts.unowned.is_unowned(supervisor)) return done(atom("runs"));
  if (!parts.views.is_active()) return done(try_again("the view is changing"));

  const auto deleted =
      after_all(ids.size() + 1, [done](ProcessContext&, const StoreResult& result) {
        done(result ? atom("ok") : try_again("the store answers " + to_text(result.reason())));
      });
  for (const Term& id : ids.elements()) parts.unowned.remove(context, {supervisor, id}, deleted);
  deleted(context, StoreResult::ok());
}

void change_pause(ProcessContext& context, const BackupParts& parts, const Term& change,
                  const RpcDone& done) {
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  if (change.is_atom("pause")) parts.pause.set(context, to_store_answer(done));
  else if (change.is_atom("resume")) parts.pause.clear(context, to_store_answer(done));
  else done(bad_argument());
}

void read_state(ProcessContext& context, const BackupParts& parts, const Term& request,
                const RpcDone& done) {
  const StoreProxy proxy{parts.supervisors, parts.views, parts.stores};
  const ChildKey child = child_in(request);
  if (proxy.ask(context, child.supervisor, "store", {request}, to_operator(done))) return;
  const store::WithLazyRows with_lazy{request.is_tagged("read_with_rows", 3)};
  parts.stores.store.read(context, child, with_lazy, to_store_answer(done));
}

Term remove_by_force(ProcessContext& context, const BackupParts& parts, const Term& node) {
  if (!is_member_name(node)) return error_text("expected a node, got " + to_text(node, 100));
  if (const auto error = parts.views.remove_by_force(context, node)) return error_text(error->text);
  return atom("ok");
}

void serve_store_request(ProcessContext& context, BackupSteps& steps, const Term& request,
                         const RpcDone& done) {
  const BackupParts& parts = steps.parts();
  const Term argument = argument_of(request);
  if (request.is_tagged("snapshot", 2))
    return open_snapshot(context, steps, argument.is_atom("true"), done);
  if (request.is_tagged("restore", 2)) return take_restore_step(context, steps, argument, done);
  if (request.is_tagged("export", 2))
    return export_records(context, parts, argument, std::make_shared<JoinedPage>(), done);
  if (request.is_tagged("export_pieces", 2))
    return export_pieces(context, parts, argument, to_operator(done));
  if (request.is_tagged("snapshot", 3))
    return parts.stores.store.exports().open_state(context, child_in(request),
                                                   to_store_answer(done));
  if (request.is_tagged("begin_import", 4)) return begin_import(context, parts, request, done);
  if (request.is_tagged("import_rows", 3)) return import_rows(context, parts, request, done);
  if (request.is_tagged("reserve", 2)) return reserve_epochs(context, parts, argument, done);
  if (request.is_tagged("import", 3) || request.is_tagged("import_listing", 3))
    return import_records(context, steps, request, done);
  if (request.is_tagged("erase", 2) && argument.is_proper_list())
    return erase_states(context, parts, argument, done);
  if (request.is_tagged("deliveries", 2)) return change_pause(context, parts, argument, done);
  if (request.is_tagged("read", 3) || request.is_tagged("read_with_rows", 3))
    return read_state(context, parts, request, done);
  if (request.is_tagged("delete", 3))
    return parts.unowned.remove(context, child_in(request), to_store_answer(done));
  if (request.is_tagged("delete_all", 3)) return delete_unowned(context, parts, request, done);
  if (request.is_tagged("messages", 3)) {
    const auto [supervisor, command] = fields_of<2>(request);
    return serve_message_request(context, {parts.dispatcher, parts.stores.store, parts.unowned},
                                 supervisor, command, done);
  }
  if (request.is_atom("backed_up")) {
    steps.note_backup(std::chrono::floor<std::chrono::seconds>(context.time().wall));
    return done(atom("ok"));
  }
  if (request.is_atom("restart_stale")) {
    parts.views.renew(context);
    return done(atom("ok"));
  }
  if (request.is_tagged("remove", 2)) return done(remove_by_force(context, parts, argument));
  done(bad_argument());
}

}  // namespace

void define_backup(Node& node, BackupSteps& steps) {
  const auto store = [&steps](ProcessContext& context, const std::vector<Term>& arguments,
                              const RpcDone& done) {
    serve_store_request(context, steps, arguments[0], done);
  };
  node.define_function("supervisorring", "store", 1, store, Callers::operators);
}

}  // namespace supervisorring
