#include "storage/checkpoints/drafts.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

namespace supervisorring {

namespace {

class EditedRows {
 public:
  EditedRows(store::HeldRowsPtr base, store::SideRowEdits edits)
      : base_(std::move(base)), edits_(std::move(edits)) {
    for (const std::string& name : edits_.erase) latest_[name] = nullptr;
    for (const store::SideRow& row : edits_.put) latest_[row.name] = &row;
  }

  Result<store::RowsPage> page(store::Replica& replica, const std::string& from) const {
    const auto first = latest_.lower_bound(from);
    auto past = first;
    for (store::PageBudget budget(replica.limits()); past != latest_.end() && !budget.is_spent();
         ++past)
      budget.spend(past->second ? past->second->size() : 0, 1);
    const std::string end(past == latest_.end() ? "" : past->first);

    Result<store::RowsPage> page = base_ ? replica.read(*base_, {from, end}) : store::RowsPage{};
    if (!page) return page;
    auto& [rows, next] = *page;
    if (!next && !end.empty()) next = end;

    std::erase_if(rows, [this](const store::SideRow& row) { return latest_.contains(row.name); });
    for (auto edit = first; edit != past && (!next || edit->first < *next); ++edit)
      if (edit->second) rows.push_back(*edit->second);
    std::ranges::sort(rows, {}, &store::SideRow::name);
    return page;
  }

 private:
  store::HeldRowsPtr base_;
  store::SideRowEdits edits_;
  std::map<std::string_view, const store::SideRow*> latest_;  // Null erases the row.
};

}  // namespace

void append_to_draft(ProcessContext& context, ReplicaDriver& records,
                     const store::HeldRowsPtr& draft, const store::RowsPage& page,
                     const StoreAnswer& then) {
  if (const auto error = records.replica().append(*draft, page.rows))
    return then(context, StoreResult::permanent(error->text));
  if (!page.next) records.replica().offer(draft, context.time().now);

  const auto may_go_on = [draft](const store::Replica& replica, Instant now) {
    return replica.disk().takes_page() && !replica.is_being_fetched(draft, now);
  };
  records.in_turn(context, may_go_on, [then](ProcessContext& in) { then(in, StoreResult::ok()); });
}

void fill_draft(ProcessContext& context, ReplicaDriver& records, const store::HeldRowsPtr& draft,
                const RowSource& source, const StoreAnswer& then, const std::string& from) {
  source(context, from, [=, &records](ProcessContext& in, const Result<store::RowsPage>& page) {
    if (!page) return then(in, StoreResult::permanent(page.error()));

    const auto go_on = [=, &records, next = page->next](ProcessContext& later,
                                                        const StoreResult& appended) {
      if (appended && next) fill_draft(later, records, draft, source, then, *next);
      else then(later, appended);
    };
    append_to_draft(in, records, draft, *page, go_on);
  });
}

RowSource edited_rows(const ReplicaDriver& records, store::HeldRowsPtr base,
                      store::SideRowEdits edits) {
  const auto rows = std::make_shared<const EditedRows>(std::move(base), std::move(edits));
  return
      [&records, rows](ProcessContext& context, const std::string& from, const RowsAnswer& then) {
        then(context, rows->page(records.replica(), from));
      };
}

}  // namespace supervisorring
