// MemoryDisk: the Disk of `store: :memory`.
#pragma once

#include <map>
#include <set>

#include "storage/embedded/disk.h"

namespace supervisorring::store {

class MemoryDisk : public Disk {
 public:
  bool is_durable() const override { return false; }
  std::string header() override { return header_; }
  void rows_from(const Key&, const Visit<Row>&) override;
  void rows_after(Position, const Visit<Row>&) override;
  std::shared_ptr<const std::string> body(Position position) override {
    return rows_.at(position).body;
  }
  void side_rows_from(const SideRowId&, const Visit<StoredSideRow>&) override;
  void side_rows_before(const SideRowId&, const Visit<StoredSideRow>&) override;
  void due_after(const DueRow&, const Visit<DueRow>&) override;
  void write(Transaction) override;

 private:
  std::string header_;
  std::map<Position, Row> rows_;
  std::map<Key, Position> positions_;
  std::map<SideRowId, StoredSideRow> side_rows_;
  std::multiset<DueRow> due_;
};

}  // namespace supervisorring::store
