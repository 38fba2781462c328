#include "api/rpc/backup.h"

#include "api/rpc/message_requests.h"
#include "api/rpc/store_proxy.h"
#include "cluster/gossip/ring_message.h"
#include "cluster/member/nano_ring.h"
#include "otp/term/answer.h"
#include "storage/interface/backup_record.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {
namespace {

Term not_done(const std::string& text) { return error_answer(Term::binary(text)); }

TermAnswer to_operator(const RpcDone& done) {
  return [done](ProcessContext&, const Term& result) { done(result); };
}

// The epoch at the end is also above those that the members may be giving out in their views.
void export_records(ProcessContext& context, const BackupParts& parts, const Term& cursor,
                    const RpcDone& done) {
  parts.stores.store.export_page(
      context, cursor, [parts, done](ProcessContext&, const StoreResult& result) {
        const Term page = result.to_term();
        if (!result || !page[2].is_tagged("done", 2)) return done(page);
        const Epoch epoch =
            std::max(Epoch{page[2][1].to_int64()}, first_epoch(parts.views.promised() + 1));
        done(tuple(page[0], page[1], tuple(atom("done"), to_term(epoch)), page[3], page[4]));
      });
}

void reserve_epochs(ProcessContext& context, const BackupParts& parts, const Term& number,
                    const RpcDone& done) {
  const Epoch epoch{number.as_int64().value_or(-1)};
  if (epoch < Epoch::none || view_of(epoch) >= ViewNumber{kMaxViewNumber / 2})
    return done(not_done("expected an epoch, got " + to_text(number, 100)));
  parts.stores.store.reserve_epochs(context, epoch, answer_as_term(to_operator(done)));
}

struct PageImport {
  std::vector<BackupRecord> records;
  Store::Overwrite overwrite;
  RpcDone done;
  std::size_t next = 0;
  std::int64_t skipped = 0;
};

void import_rest(ProcessContext& context, const BackupParts& parts,
                 const std::shared_ptr<PageImport>& page) {
  std::span<const BackupRecord> slice = std::span(page->records).subspan(page->next);
  slice = slice.first(std::min(slice.size(), parts.stores.store.max_records_per_import()));
  page->next += slice.size();
  parts.dispatcher.restoring(context, slice);
  const auto imported = [parts, page](ProcessContext& in, const StoreResult& result) {
    if (!result) return page->done(result.to_term());
    page->skipped += result.value().to_int64();
    if (page->next < page->records.size()) import_rest(in, parts, page);
    else page->done(ok_answer(integer(page->skipped)));
  };
  parts.stores.store.import(context, slice, page->overwrite, imported);
}

void import_records(ProcessContext& context, const BackupParts& parts, const Term& terms,
                    bool overwrite, const RpcDone& done) {
  if (const auto why = why_no_backup(parts.ring, parts.views)) return done(why->to_term());
  std::vector<BackupRecord> records;
  for (const Term& term : terms.elements()) {
    Result<BackupRecord> record = read_backup_record(term);
    if (!record) return done(not_done(record.error()));
    records.push_back(std::move(record).value());
  }
  PageImport page{std::move(records), Store::Overwrite{overwrite}, done};
  import_rest(context, parts, std::make_shared<PageImport>(std::move(page)));
}

void read_state(ProcessContext& context, const BackupParts& parts, const Term& request,
                const RpcDone& done) {
  const StoreProxy proxy{parts.supervisors, parts.views, parts.stores};
  if (!proxy.ask(context, request[1], "store", {request}, to_operator(done)))
    parts.stores.store.read(context, {request[1], request[2]}, answer_as_term(to_operator(done)));
}

Term remove_by_force(ProcessContext& context, const BackupParts& parts, const Term& node) {
  if (!is_member_name(node)) return not_done("expected a node, got " + to_text(node, 100));
  if (parts.ring.is_up(node)) return not_done(to_text(node) + " is up");
  if (const auto error = parts.views.remove_voter(context, node)) return not_done(error->text);
  parts.settings.nano_ring->remove_by_force(context, node);
  return atom("ok");
}

}  // namespace

void define_backup(Node& node, const BackupParts& parts) {
  const auto store = [parts](ProcessContext& context, const std::vector<Term>& arguments,
                             const RpcDone& done) {
    const Term& request = arguments[0];
    if (request.is_tagged("export", 2)) return export_records(context, parts, request[1], done);
    if (request.is_tagged("reserve", 2)) return reserve_epochs(context, parts, request[1], done);
    if (request.is_tagged("import", 3) && request[1].is_proper_list())
      return import_records(context, parts, request[1], request[2].is_atom("true"), done);
    if (request.is_tagged("read", 3)) return read_state(context, parts, request, done);
    if (request.is_tagged("messages", 3))
      return serve_message_request(context, parts.dispatcher, parts.stores.store, request[1],
                                   request[2], done);
    if (request.is_atom("restart_stale")) return parts.views.renew(context), done(atom("ok"));
    if (request.is_tagged("remove", 2)) return done(remove_by_force(context, parts, request[1]));
    done(RpcError{atom("error"), atom("badarg")});
  };
  node.define_function("supervisorring", "store", 1, store, Callers::operators);
}

}  // namespace supervisorring
