// Recovery: three voters without settings, the steps of an operator, and the judge of their writes.
//
// After each step the members settle. Then each one that runs is asked for a journal, and one of
// each cluster appends to it. So a write follows every step, and needs no step of its own.
//
//   apart       No member answers from another cluster's data, or ends by a command that one got.
//   stale       No answer lacks an acknowledged write, unless commands have named every member that
//               had it, or an old copy of a disk is in use and no member in reach has the write.
//   health      While a member in reach has such a write on its disk, health says so.
//   superseded  A member sets its data aside only if a command has named it by force, and never
//               if its cluster has served since before that.
//
// A bootstrap names everybody. The disks that a force has named are old copies from then on. No
// force can name a voter that has joined since the survivor's last view.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "otp/util/shared_function.h"
#include "sim_cluster.h"

namespace supervisorring::sim {

inline constexpr std::size_t kRecoveryMembers = 3;

struct RecoveryStep {
  enum class Kind : std::uint8_t {
    stop,
    kill,
    start,
    start_empty,  // Its disk goes to the shelf, like a volume that is mounted late.
    start_old,    // Its disk changes places with the shelf, which begins with a snapshot.
    cut,
    heal,
    remove,  // `member` is told to remove `other`.
    force,
    bootstrap,
  };
  Kind kind = Kind::stop;
  std::uint8_t member = 0, other = 0;
};
using RecoverySteps = std::vector<RecoveryStep>;

// The text is like "kill:a,cut:bc,force:ba".
std::string to_text(const RecoverySteps&);
std::optional<RecoverySteps> read_recovery_steps(const std::string& text);

class Recovery {
 public:
  using Trace = SharedFunction<void(const std::string& line)>;
  explicit Recovery(Trace trace = {});

  RecoverySteps possible_steps() const;
  // Returns false if the step is a command that was refused.
  bool take(RecoveryStep);
  // It begins with the name of the rule that was broken.
  const std::optional<std::string>& failure() const { return failure_; }
  // It is the same for states that differ only in names, numbers and times.
  std::uint64_t fingerprint();

 private:
  using Members = std::set<std::size_t>;
  using Journal = std::set<std::int64_t>;
  struct Disk {
    Journal writes;
    bool is_old = false;  // It lacks a write that its member has had.
  };
  struct Member {
    std::string name, shelf_name;
    Disk disk, shelf;
    Journal set_aside;
    Members forces;  // It has been told to remove these since it last served.
    Members removals;
    bool has_stopped = false;
    std::optional<Journal> answer;
    Term status;
  };
  struct Write {
    ClusterId cluster;
    Members holders;
    int step;
    bool is_on_old_copy;  // The members that acknowledged it had gone back in time.
  };
  struct Cluster {
    ClusterId parent = ClusterId::none;
    int born_at = 0;
    std::optional<int> serves_since = {};  // after every step from this one on
    Journal given_up = {};
    Members unknown = {};  // Its first members neither reached these nor knew them as voters.
  };

  bool apply(RecoveryStep);
  bool command(std::size_t by, const char* function, const Term& request);
  void start(std::size_t member);
  void swap_with_shelf(Member&);
  void settle();
  void restart_superseded(std::size_t member);
  void read_all();
  void write_to_each_cluster();

  void check_answer(std::size_t member);
  void note_removals();
  void check_health(std::size_t member, std::int64_t write);
  bool is_inherited(const Write&, ClusterId by) const;
  bool is_excused(std::int64_t write, std::size_t member);
  ClusterId root_of(ClusterId) const;

  bool runs(std::size_t member) const { return cluster_.runs(members_[member].name); }
  bool reaches(std::size_t one, std::size_t other) const;
  ViewRecord record_of(const std::string& directory);
  ClusterId cluster_of(std::size_t member) { return record_of(members_[member].name).cluster; }
  std::string describe(const std::array<std::size_t, kRecoveryMembers>& order);
  void fail(const std::string& rule, const std::string& why);

  Trace trace_;
  SimCluster cluster_;
  std::array<Member, kRecoveryMembers> members_;
  std::set<Members> cuts_;
  Members named_, forced_;
  std::set<std::pair<ClusterId, std::size_t>> removed_;
  std::map<std::int64_t, Write> writes_;
  std::map<ClusterId, Cluster> clusters_;
  int step_ = 0;
  std::int64_t last_write_ = 0;
  std::size_t logs_traced_ = 0;
  std::optional<std::string> failure_;
};

}  // namespace supervisorring::sim
