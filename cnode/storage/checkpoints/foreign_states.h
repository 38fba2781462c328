// ForeignStates: the states that a younger cluster hands to an older one when the two meet.
//
// The histories of two clusters are never merged. The older one takes each state by an ordinary
// write: under the child's own name if it has none, and otherwise as a *displaced* state, which is
// that of the child {Cluster, Supervisor, Id} of the supervisor '$displaced'. Taking a page twice
// changes nothing. The child Cluster of '$merged' records what has been taken, so that a member
// that comes late brings back nothing that has changed since.
//
// The pages also have the children's epochs. The older cluster first moves to a view above these,
// and then replaces each of its instances whose epoch is not higher.
#pragma once

#include <unordered_map>

#include "cluster/views/view_record.h"
#include "otp/util/shared_function.h"
#include "storage/checkpoints/drafts.h"
#include "storage/interface/keys.h"
#include "storage/interface/store.h"

namespace supervisorring {

enum class DisplacedAction : std::uint8_t { list, swap, drop };

class ForeignStates {
 public:
  using Answer = TermAnswer;
  ForeignStates(ReplicaDriver& records, Store& store, const CurrentView& views)
      : records_(records), store_(store), views_(views) {}

  // Returns the loaded states of some children, each with all its parts and its epoch. Only
  // `records`, `next` and `is_last` are set. A child whose side rows are apart has its own page.
  Result<store::Page> read_page(const store::Key& from) const;
  // Answers ok once the states have committed. `clock` is what the pages up to this one cover.
  // Answers wait if it has asked for a higher view, in which the page has to be given again.
  using RowSources = SharedFunction<RowSource(const store::SideRows&)>;
  void take(ProcessContext&, ClusterId from, store::Page, const RowSources&, Answer);
  // Until this is called, a later version from the same cluster replaces a state that was taken.
  void forget_imports() { imports_.clear(); }
  // Tells whether the child has a state that the clock covers.
  bool has_state_within(const ChildKey&, const store::Clock&) const;

  // Acts on a page of the displaced states, or only on those of one child. The first cursor is "".
  // Answers {ok, [{Supervisor, Id, Text}], Cursor | done} or {error, Why}.
  void displaced(ProcessContext&, DisplacedAction, const std::optional<ChildKey>& only,
                 const std::string& cursor, const Answer&);
  bool has_displaced() const;

 private:
  // A child's loaded states, by their parts.
  using Parts = std::map<std::string, store::Version>;
  using Children = std::map<std::string, Parts>;  // by their names
  // The last claim of each child's epoch, by the child's name.
  using Epochs = std::map<std::string, store::Version>;
  enum class Fences : bool { no, yes };
  struct Import {
    ClusterId cluster;
    std::int64_t number;  // of the version. Any write in this cluster raises it.
    bool operator==(const Import&) const = default;
  };

  // put() throws this before it writes anything, if a part's side rows are not in a draft yet.
  struct NeedsDraft {
    store::Key key;
    store::SideRows rows;
  };
  using Work = SharedFunction<Term(ProcessContext&)>;

  store::Record load_whole(const store::Record&, store::Loads) const;
  // These throw Error.
  Parts parts_of(const std::string& name, store::Loads = store::Loads::few_rows) const;
  void put(ProcessContext&, const std::string& name, const Parts&, Fences);
  store::Clock taken_from(ClusterId) const;
  void note_taken(ProcessContext&, ClusterId, const store::Clock&);
  // These two leave out the versions that `known` covers.
  void settle(ProcessContext&, ClusterId, const store::Clock& known, const Children&);
  void outrank(ProcessContext&, const store::Clock& known, const Epochs&);
  Term act(ProcessContext&, DisplacedAction, const std::optional<ChildKey>&, const store::Key&);

  // Runs `work` after a barrier, and answers with its result when its writes have committed. It
  // runs it again after each draft that it needs.
  void commit(ProcessContext&, const Work&, const RowSources&, const Answer&);
  void fetch_draft(ProcessContext&, const NeedsDraft&, const RowSources&, const StoreAnswer&);

  ReplicaDriver& records_;
  Store& store_;
  const CurrentView& views_;
  std::unordered_map<std::string, Import> imports_;  // by the children's names
};

}  // namespace supervisorring
