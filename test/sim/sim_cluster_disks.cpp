// The files and disks of a SimCluster's members.
#include <algorithm>

#include "sim_beam.h"
#include "sim_cluster.h"
#include "sim_state_disk.h"

namespace supervisorring::sim {

// As program/files/kept_ring.h does.
void SimCluster::read_files(const std::string& name, CompositionConfig& config) {
  auto& files = net_.files(name);
  const auto read = [&](const char* file, auto parse, auto& into) {
    const auto found = files.find(file);
    if (found == files.end()) return;
    auto parsed = parse(found->second);
    if (parsed) return void(into = std::move(*parsed));
    files[std::string(file) + ".damaged"] = std::move(found->second);
    files.erase(file);
  };
  read(
      kRingFileName, [](const Bytes& content) { return read_ring_file(content); },
      config.ring.ring_file);
  read(
      kRingFactsFileName, [](const Bytes& content) { return read_ring_facts(content); },
      config.ring.facts);
  read(kViewFileName, read_view_file, config.views);
  if (config.views) read(kLineageFileName, read_lineage_file, config.views->lineage);
  if (config.views && config.views->is_superseded()) {
    lose_list(name);
    files["superseded"];
    files.erase(kMarksFileName);
    files.erase(kBehindFileName);
    config.views = config.views->emptied();
    files[kViewFileName] = write_view_file(*config.views);
  }
  if (files.contains("superseded"))
    config.system_resources = [] { return SystemResources{.superseded = {"superseded"}}; };
  if (options_.has_files) directories_.try_emplace(name, DirectoryId{++last_directory_});
  config.directory = directories_[name];
  config.has_files = options_.has_files;
  read(kMarksFileName, read_marks_file, config.marks);
  config.is_behind = files.contains(kBehindFileName);
}

SlowDisk* SimCluster::disk_of(const DiskName& name) {
  if (!options_.keeps_list || (name.second == StoredMap::states && !options_.states_on_disk))
    return nullptr;
  const auto written_at = [this, name] {
    writing_.insert(name);
    if (options_.list_sync) return net_.time().now + *options_.list_sync;
    const auto most = static_cast<std::uint64_t>(options_.longest_write.count());
    return net_.time().now + disk_delays_[name.first] +
           Duration(static_cast<std::int64_t>(net_.random() % most));
  };
  auto& disk = disks_[name];
  if (!disk && name.second == StoredMap::children) disk = std::make_unique<SimDisk>(written_at);
  if (!disk && name.second == StoredMap::views) disk = std::make_unique<SimViewFile>(written_at);
  if (!disk) disk = std::make_unique<SimStateDisk>(written_at);
  return disk.get();
}

void SimCluster::for_disks_of(const std::string& name, void (SlowDisk::*what)()) {
  for (const StoredMap map : {StoredMap::children, StoredMap::states, StoredMap::views}) {
    if (const auto disk = disks_.find({name, map}); disk != disks_.end()) (*disk->second.*what)();
    writing_.erase({name, map});
  }
}

SimStateDisk& SimCluster::states_of(const std::string& name) {
  return static_cast<SimStateDisk&>(*disk_of({name, StoredMap::states}));
}

void SimCluster::flip_bit(const std::string& name) { states_of(name).flip_bit(net_.random()); }

bool SimCluster::anybody_knows(const std::string& id, SimDisk::Knows what) const {
  return std::ranges::any_of(disks_, [&](const auto& disk) {
    return disk.first.second == StoredMap::children &&
           this->disk(disk.first.first).knows(atom(kSupervisor), atom(id)) == what;
  });
}

void SimCluster::set_disk_fault(const std::string& name, DiskFault fault) {
  disk_faults_[name] = fault;
  static_cast<SimDisk*>(disk_of({name, StoredMap::children}))
      ->set_full(fault >= DiskFault::nearly_full);
}

DiskFault SimCluster::fault_of(const DiskName& name) const {
  const auto found = disk_faults_.find(name.first);
  if (found == disk_faults_.end()) return DiskFault::none;
  if (found->second != DiskFault::nearly_full) return found->second;
  return name.second == StoredMap::views ? DiskFault::none : DiskFault::full;
}

// The list of children repeats a failed write by itself.
bool SimCluster::is_stuck(const DiskName& name) const {
  const DiskFault fault = fault_of(name);
  return net_.stalled(name.first) || fault == DiskFault::hangs ||
         (fault == DiskFault::full && name.second == StoredMap::children);
}

// A program whose disk hangs is killed in the end.
void SimCluster::finish_writes(const std::string& name) {
  for (const DiskName& each : writing_)
    if (each.first == name && fault_of(each) == DiskFault::none) disks_.at(each)->finish();
}

void SimCluster::write_disks() {
  const auto is_due = [this](const DiskName& each) {
    return *disks_.at(each)->next() <= net_.time().now && !is_stuck(each) &&
           net_.exists(each.first);
  };
  if (std::ranges::none_of(writing_, is_due)) return;
  for (const DiskName& each : std::set<DiskName>(writing_)) {
    const auto& [name, map] = each;
    SlowDisk& disk = *disks_.at(each);
    if (!is_due(each)) continue;
    Term result = atom("failed");
    if (fault_of(each) == DiskFault::full) disk.fail_next();
    else result = integer(disk.finish_next());
    if (map == StoredMap::views && result.is_int64())
      result = binary(static_cast<SimViewFile&>(disk).last_written());
    if (!disk.next()) writing_.erase(each);
    net_.run(name, [composition = members_.at(name)->composition.get(), map = map,
                    result](ProcessContext& context) {
      if (composition) tell_written(*composition, context, map, result);
      else beam_written(context, map, result);
    });
  }
}

void SimCluster::copy_directory(const std::string& from, const std::string& to, Volume volume) {
  const auto files = net_.files(from);
  net_.files(to) = files;
  directories_[to] = volume == Volume::moved ? directories_[from] : DirectoryId{++last_directory_};
  static_cast<SimDisk*>(disk_of({to, StoredMap::children}))->copy_from(disk(from));
  copy_checkpoints(from, to);
}

void SimCluster::accept_loss(const std::string& by, const std::vector<std::string>& names) {
  for (const std::string& name : names) rpc(by, "store", {tuple(atom("remove"), atom(name))});
  advance(std::chrono::seconds(5));
}

void SimCluster::copy_checkpoints(const std::string& from, const std::string& to) {
  static_cast<store::MemoryDisk&>(states_of(to)) = states_of(from);
}

}  // namespace supervisorring::sim
