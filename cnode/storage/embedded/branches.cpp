#include "storage/embedded/branches.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "storage/embedded/codec.h"

namespace supervisorring::store {

namespace {

// The rows of a spliced state are few, and take up to one and a half times its limit of 1 MiB.
constexpr std::size_t kPagesLoadedWhole = 8;

bool has_side_rows(const Record& record) {
  return std::ranges::any_of(record.versions, &SideRows::exist, &Version::side_rows);
}

// Returns the branch in which the version's rows will be, unless they need a new one.
std::optional<Dot> continued_branch(const SideRows& rows) {
  if (!rows.exist() || rows.all) return std::nullopt;
  return rows.apart ? rows.apart->onto.value_or(rows.branch) : rows.branch;
}

bool continues(const Record& record, const std::string& branch) {
  return std::ranges::any_of(record.versions, [&](const Version& version) {
    const auto continued = continued_branch(version.side_rows);
    return continued && branch_name(*continued) == branch;
  });
}

}  // namespace

// ---- the current rows ------------------------------------------------------------------------

void Branches::fail_as_damaged(const std::string& branch) {
  damaged_.insert(branch);
  throw DiskError{"a side row is missing or has a wrong checksum"};
}

SideRow Branches::opened(const StoredSideRow& stored) {
  std::optional<SideRow> row = from_stored(stored);
  if (!row) fail_as_damaged(stored.id.branch);
  return *std::move(row);
}

std::optional<SideRow> Branches::find(const Branch& branch, const std::string& name) {
  const auto stored = rows_.find(branch.id_of(name));
  return stored ? std::optional(opened(*stored)) : std::nullopt;
}

std::vector<SideRow> Branches::read(const Branch& branch, const RowRange& range) {
  std::vector<SideRow> rows;
  for (const StoredSideRow& stored : rows_.read(branch, range).rows) rows.push_back(opened(stored));
  return rows;
}

RowsPage Branches::read_intact(const Branch& branch, const RowsWanted& wanted) {
  const SideTable::Slice slice = rows_.read_page(branch, wanted);
  RowsPage page{{}, slice.next};
  for (const StoredSideRow& stored : slice.rows)
    if (auto row = from_stored(stored)) page.rows.push_back(*std::move(row));
  return page;
}

std::optional<SideRowEdits> Branches::edits_to(const Branch& branch,
                                               const std::set<std::string>& names) {
  SideRowEdits edits;
  PageBudget budget(limits_, kPagesLoadedWhole);
  for (const std::string& name : names) {
    const auto stored = rows_.find(branch.id_of(name));
    auto row = stored ? from_stored(*stored) : std::nullopt;
    if ((stored && !row) || budget.is_spent()) return std::nullopt;

    if (row) budget.spend(edits.put.emplace_back(*std::move(row)).size(), 0);
    else edits.erase.push_back(name);
  }
  return edits;
}

SideRows Branches::after_edits(const Key& key, SideRows rows, const SideRowEdits& edits) {
  if (edits.empty()) return rows;
  std::map<std::string_view, const SideRow*> edited;
  for (const std::string& name : edits.erase) edited[name] = nullptr;
  for (const SideRow& row : edits.put) edited[row.name] = &row;

  const Branch branch = Branch::of(key, rows.branch);
  const bool had_rows = rows.exist();
  for (const auto& [name, row] : edited) {
    if (const auto old = had_rows ? find(branch, std::string(name)) : std::nullopt)
      rows.remove(*old);
    if (row) rows.add(*row);
  }
  return rows;
}

void Branches::load(const Key& key, Version& version, Loads loads) {
  SideRows& sum = version.side_rows;
  if (!sum.exist() || version.damaged) return;
  const Branch branch = Branch::of(key, sum.branch);
  const auto between = [&](const char* from, const char* end, std::size_t count) {
    return rows_.read(branch, {from, end, RowRange::Side::first, count}).rows;
  };

  const bool skips = loads == Loads::eager_rows && !between(kLazyRows, kLazyRowsEnd, 1).empty();
  std::vector<StoredSideRow> found;
  if (loads == Loads::few_rows || loads == Loads::one_page) {
    const bool may_fit =
        sum.bytes <=
        (loads == Loads::few_rows ? limits_.few_row_bytes : kPagesLoadedWhole * limits_.page_bytes);
    if (may_fit) found = between("", "", limits_.page_rows + 1);
    if (!may_fit || found.size() > limits_.page_rows) {
      sum.apart = std::make_shared<RowsApart>(RowsApart{.held = hold(key, sum)});
      version.damaged = is_damaged(sum);
      return;
    }
  } else {
    found = between("", skips ? kLazyRows : "", SIZE_MAX);
    if (skips) std::ranges::move(between(kLazyRowsEnd, "", SIZE_MAX), std::back_inserter(found));
  }

  std::vector<SideRow> rows;
  for (const StoredSideRow& stored : found)
    if (auto row = from_stored(stored)) rows.push_back(*std::move(row));
  version.damaged = skips ? rows.size() < found.size() : !sum.match(rows);
  if (version.damaged) {
    damaged_.insert(branch.name);
    return;
  }
  if (!skips) damaged_.erase(branch.name);
  sum.all = std::make_shared<const std::vector<SideRow>>(std::move(rows));
}

std::optional<Key> Branches::owner_of(const Key& stored) {
  if (!is_alias(stored)) return stored;
  const auto row = rows_.find({stored, {}, {}});
  return row ? key_named_by(*row) : std::nullopt;
}

// ---- writing ---------------------------------------------------------------------------------

std::vector<Branch> Branches::dropped_by(const Record& old, const Record& record) {
  std::vector<Branch> dropped;
  if (old.lost) dropped = rows_.branches_of(key_of_side_rows(old.key));
  for (const Version& version : old.versions)
    if (version.side_rows.exist() && !continues(record, branch_name(version.side_rows.branch)))
      dropped.push_back(Branch::of(old.key, version.side_rows.branch));
  return dropped;
}

void Branches::drop(const Branch& branch) {
  damaged_.erase(branch.name);
  const std::vector<HeldRowsPtr> holds = holds_of(branch);
  for (const HeldRowsPtr& held : holds) held->is_deleted = true;
  if (holds.empty()) loose_.discard(branch);
  else loose_.add(branch);
}

void Branches::place(const Key& key, SideRows& sum) {
  const auto all = std::exchange(sum.all, nullptr);
  const auto apart = std::exchange(sum.apart, nullptr);
  if (all) {
    sum.branch = new_branch();
    const Branch branch = Branch::of(key, sum.branch);
    for (const SideRow& row : *all) rows_.put(to_stored(branch, row));
  } else if (apart && apart->onto) {
    sum.branch = *apart->onto;
    if (apart->held) loose_.remove(apart->held->branch);
    if (apart->patch) edit(Branch::of(key, sum.branch), *apart->patch);
  }
}

void Branches::replace(const Record& old, Record& record) {
  for (const Branch& branch : dropped_by(old, record)) drop(branch);
  for (Version& version : record.versions) place(record.key, version.side_rows);

  if (!needs_alias(record.key)) return;
  const bool has_rows = has_side_rows(record);
  if (!old.lost && has_rows == has_side_rows(old)) return;
  if (has_rows) rows_.put(alias_row(record.key));
  else rows_.erase(alias_row(record.key).id);
}

void Branches::edit(const Branch& branch, const SideRowEdits& edits) {
  for (const HeldRowsPtr& held : holds_of(branch)) {
    try {
      for (const std::string& name : edits.erase) keep_original(held, name);
      for (const SideRow& row : edits.put) keep_original(held, row.name);
    } catch (const DiskError&) { held->lacks_original = true; }
  }

  for (const std::string& name : edits.erase) rows_.erase(branch.id_of(name));
  for (const SideRow& row : edits.put) rows_.put(to_stored(branch, row));
}

// ---- holds -----------------------------------------------------------------------------------

HeldRowsPtr Branches::hold(const Key& key, const SideRows& sum) {
  auto held = std::make_shared<HeldRows>(
      HeldRows{key, Branch::of(key, sum.branch), {sum.bytes, sum.digest, sum.branch}});
  holds_.emplace(held->branch.name, held);
  return held;
}

std::vector<HeldRowsPtr> Branches::holds_of(const Branch& branch) const {
  std::vector<HeldRowsPtr> holds;
  for (auto [each, end] = holds_.equal_range(branch.name); each != end; ++each)
    if (HeldRowsPtr held = each->second.lock()) holds.push_back(std::move(held));
  return holds;
}

void Branches::check_own(const HeldRows& held) const {
  const auto is_it = [&](const HeldRowsPtr& each) { return each.get() == &held; };
  if (std::ranges::none_of(holds_of(held.branch), is_it))
    throw DiskError{"the store has been erased meanwhile"};
}

// The copy has its due time among its bytes, so that it stays out of the index.
void Branches::keep_original(const HeldRowsPtr& held, const std::string& name) {
  if (!held->originals) {
    held->originals = Branch{held->branch.key, branch_name(new_branch())};
    holds_.emplace(held->originals->name, held);
    loose_.add(*held->originals);
  }
  const SideRowId id = held->originals->id_of(name);
  if (rows_.find(id)) return;

  const StoredSideRow original = rows_.find(held->branch.id_of(name)).value_or(StoredSideRow{});
  Encoder out;
  out(original.due, original.sealed);
  rows_.put({id, DueTime::never, out.take()});
}

void Branches::restore_originals(const HeldRows& held, RowsWanted wanted, SideTable::Slice& slice) {
  if (!held.originals) return;
  wanted.end = slice.next.value_or(wanted.end);
  const SideTable::Slice originals = rows_.read_page(*held.originals, wanted);
  if (originals.rows.empty()) return;
  if (originals.next) slice.next = originals.next;

  std::map<std::string, StoredSideRow> by_name;
  for (const StoredSideRow& copy : originals.rows) {
    StoredSideRow& original = by_name[copy.id.name] = {held.branch.id_of(copy.id.name)};
    Decoder in(copy.sealed);
    in(original.due, original.sealed);
  }
  for (const StoredSideRow& row : slice.rows)
    if (!slice.next || row.id.name < *slice.next) by_name.try_emplace(row.id.name, row);

  slice.rows.clear();
  for (auto& [name, row] : by_name)
    if (!row.sealed.empty()) slice.rows.push_back(std::move(row));
}

RowsPage Branches::read(HeldRows& held, const RowsWanted& wanted) {
  check_own(held);
  if (held.lacks_original) throw DiskError{"a side row could not be read before it was changed"};
  SideTable::Slice slice = rows_.read_page(held.branch, wanted);
  restore_originals(held, wanted, slice);
  RowsPage page{{}, slice.next};
  for (const StoredSideRow& stored : slice.rows) page.rows.push_back(opened(stored));

  if (wanted.from.empty()) held.read_so_far = {};
  else if (wanted.from != held.next) return page;
  for (const SideRow& row : page.rows) held.read_so_far.add(row);
  held.next = page.next.value_or(wanted.end);

  if (!held.next.empty()) return page;
  if (!held.read_so_far.equals(held.sum)) fail_as_damaged(held.branch.name);
  damaged_.erase(held.branch.name);
  return page;
}

// ---- drafts ----------------------------------------------------------------------------------

HeldRowsPtr Branches::begin_draft(const Key& key) {
  HeldRowsPtr draft = hold(key, {.branch = new_branch()});
  loose_.add(draft->branch);
  return draft;
}

void Branches::append(HeldRows& draft, const std::vector<SideRow>& rows) {
  check_own(draft);
  std::erase_if(appended_, [this](Position page) { return rows_.is_written(page); });
  appended_.push_back(rows_.advance());

  for (const SideRow& row : rows) {
    if (row.name < draft.next) throw DiskError{"the side rows are not in order"};
    rows_.put(to_stored(draft.branch, row));
    draft.sum.add(row);
    draft.next = row.name + '\0';
  }
  draft.read_so_far = draft.sum;
}

std::size_t Branches::unwritten_pages() const {
  const auto waits = [this](Position page) { return !rows_.is_written(page); };
  return static_cast<std::size_t>(std::ranges::count_if(appended_, waits));
}

// ---- housekeeping ----------------------------------------------------------------------------

// Release 0.7 ignores the markers, so after a rollback it may have used such a branch again.
bool Branches::collect(const SharedFunction<RecordPtr(const Key&)>& record_of) {
  try {
    return loose_.collect([&](const Branch& branch) {
      return !holds_of(branch).empty() || continues(*record_of(branch.key), branch.name);
    });
  } catch (const DiskError&) {
    has_collection_failed_ = true;
    throw;
  }
}

void Branches::tick() {
  const auto has_ended = [](const auto& each) { return each.second.expired(); };
  if (std::erase_if(holds_, has_ended) > 0 || std::exchange(has_collection_failed_, false))
    loose_.look_again();
}

// ---- LooseBranches ---------------------------------------------------------------------------

bool LooseBranches::erase_some(const Branch& branch) {
  if (budget_.is_spent()) return false;

  SideTable::Slice slice = rows_.read_page(branch, {});
  for (StoredSideRow& row : slice.rows) {
    budget_.spend(row.sealed.size(), 1);
    rows_.erase(std::move(row.id));
  }
  return !slice.next;
}

void LooseBranches::discard(const Branch& branch) {
  try {
    if (erase_some(branch)) return;
  } catch (const DiskError&) {  // NOLINT(bugprone-empty-catch): collect() tries again.
  }
  add(branch);
  look_again();
}

bool LooseBranches::collect(const SharedFunction<bool(const Branch&)>& is_in_use) {
  const bool may_erase = has_work();
  const Position before = last_page_;
  while (may_erase && next_ && !budget_.is_spent()) {
    // After an error, the collection rests until look_again().
    const std::string from = *std::exchange(next_, std::nullopt);
    const SideTable::Slice marker = rows_.read(markers(), {.from = from, .count = 1});
    if (marker.rows.empty()) break;

    // The rows of a damaged marker stay, since it might name those of a version.
    const std::optional<Branch> branch = branch_marked_by(marker.rows.front());
    bool is_done = true;
    if (!branch || !is_in_use(*branch)) {
      last_page_ = rows_.advance();
      is_done = !branch || erase_some(*branch);
      if (is_done) rows_.erase(marker.rows.front().id);
    }
    next_ = is_done ? marker.next : from;
    budget_.spend(0, 1);
  }

  budget_ = PageBudget(limits_);
  return last_page_ != before;
}

}  // namespace supervisorring::store
