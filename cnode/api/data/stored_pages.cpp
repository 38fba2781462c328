#include "api/data/stored_pages.h"

#include <utility>
#include <vector>

#include "api/data/stored_state.h"
#include "storage/checkpoints/embedded_scan.h"
#include "storage/postgres/database_scan.h"

namespace supervisorring {
namespace {

using ReadPage =
    SharedFunction<void(ProcessContext&, const Term& supervisor, const Term& cursor, StoreAnswer)>;

// A misspelt name must not look like a supervisor without states. So the cursor of one that is not
// defined here is {none_yet, Cursor} until a page has shown a state.
RpcFunction paging(const Supervisors& supervisors, const UnownedData& unowned, ReadPage read) {
  return [&supervisors, &unowned, read = std::move(read)](
             ProcessContext& context, const std::vector<Term>& arguments, const RpcDone& done) {
    const Term &supervisor = arguments[0], &given = arguments[1];
    const RpcError no_supervisor{atom("exit"), tuple(atom("noproc"), supervisor)};
    const bool is_defined = supervisors.find(supervisor) != nullptr;
    if (!is_defined && !unowned.is_unowned(supervisor)) return done(no_supervisor);
    Term cursor = given;
    if (given.is_tagged("none_yet", 2)) cursor = is_defined ? atom("start") : given[1];
    const bool is_doubted = !is_defined && (given.is_atom("start") || cursor != given);
    read(context, supervisor, cursor, [=](ProcessContext&, const StoreResult& result) {
      const Term page = result.to_term();
      if (!result || !is_doubted || !page[1].is_nil()) done(page);
      else if (page[2].is_atom("done")) done(no_supervisor);
      else done(tuple(page[0], page[1], tuple(atom("none_yet"), page[2])));
    });
  };
}

StoreResult ids_of_page(const StoreResult& page) {
  std::vector<Term> ids;
  for (const Term& entry : page.value().elements())
    if (!is_record_without_state(entry[1])) ids.push_back(entry[0]);
  return StoreResult::ok(Term::list(std::move(ids)), page.to_term()[2]);
}

}  // namespace

std::unique_ptr<StateScan> make_state_scan(Stores& stores, const CurrentView& views) {
  if (stores.database) return std::make_unique<DatabaseScan>(stores.database->scans);
  return std::make_unique<EmbeddedScan>(stores.records, views);
}

void define_stored_pages(Node& node, StateScan& scan, const UnownedData& unowned,
                         const StoreProxy& proxy) {
  const auto define = [&](const char* name, ReadPage read) {
    node.define_function("supervisorring", name, 2,
                         proxy.or_else(name, paging(proxy.supervisors, unowned, std::move(read))));
  };
  define("stored_page", [&scan](ProcessContext& context, const Term& supervisor, const Term& cursor,
                                StoreAnswer then) {
    scan.read(context, supervisor, cursor, StateScan::Contents::if_marked,
              [then = std::move(then)](ProcessContext& in, const StoreResult& page) {
                then(in, page ? ids_of_page(page) : page);
              });
  });
  define("states_page", [&scan](ProcessContext& context, const Term& supervisor, const Term& cursor,
                                StoreAnswer then) {
    scan.read(context, supervisor, cursor, StateScan::Contents::all, std::move(then));
  });
}

}  // namespace supervisorring
