#include "storage/postgres/damaged_rows.h"

#include <algorithm>
#include <chrono>

#include "storage/postgres/keys.h"
#include "storage/postgres/records.h"

namespace supervisorring {
namespace {

// So many are read again within two minutes of a repair.
constexpr std::size_t kMaxDamagedRows = 100;
constexpr Duration kDamagedRowPause = std::chrono::seconds(1);

}  // namespace

void DamagedRows::add(const Term& name, const Term& part) {
  const Term row = tuple(name, part);
  if (rows_.size() < kMaxDamagedRows && std::ranges::count(rows_, row) == 0) rows_.push_back(row);
}

void DamagedRows::tick(ProcessContext& context, postgres::Session& session) {
  if (rows_.empty() || session.outage() || context.time().now < read_again_at_) return;
  read_again_at_ = context.time().now + kDamagedRowPause;
  const Term row = rows_.front();
  rows_.pop_front();
  rows_.push_back(row);
  const store::Key key = postgres::record_key(row[0], row[1]);
  const auto conclude = [this, row, key](ProcessContext&, const postgres::Outcome& outcome) {
    if (outcome.results[0].empty() ||
        postgres::read_result(key, outcome.results).status != postgres::Status::damaged)
      std::erase(rows_, row);
    return StoreResult::ok();
  };
  session.submit(context, {postgres::read(key, postgres::Asker::candidate), conclude});
}

}  // namespace supervisorring
