// ModuleList: the dynamic children that a supervisor's dyn_child_handler modules name.
//
// It has the last good answer of each get_all/0, and the changes that were announced since that
// call began. The functions run on any BEAM that has the modules.
//
// Members call get_all/0 every ten seconds, and before they start children after a change of the
// ring. If it fails or takes more than 5 s, they go on with this list. They then miss changes that
// were made through a legacy node or during a partition.
//
// add/1 and del/1 run in the process that has asked for the change. If that process dies first,
// they run in another one, and so they can run twice. If add/1 fails, the child ends when a node
// next joins or leaves. If del/1 fails, the child can come back at any time after five seconds.
#pragma once

#include <string>
#include <vector>

#include "otp/util/ordered_table.h"
#include "storage/interface/spec_source.h"

namespace supervisorring {

class ModuleList final : public SpecSource {
 public:
  ModuleList(Host&, Term supervisor, HandlerNodes, const std::vector<Term>& modules);

  void started() override;
  void expire() override;
  void amend(const Term& id, const SharedSpec&) override;
  void read(ProcessContext&, Then then) override;
  bool reading() const override { return open_answers_ > 0; }
  bool complete() const override;
  SharedSpecs children() const override;

  void find_keeper(ProcessContext&, const Term& id, Found then) override;
  void add(ProcessContext&, const ChildSpec& child, const Term& spec, Answer then) override;
  void remove(ProcessContext&, const Term& id, Answer then) override;

 private:
  struct Module {
    Term name;
    SharedSpecs children = {};  // The last list counts until a better one comes.
    // It says why the last answer was no good list, and is absent before the first answer.
    std::optional<std::string> fault = {};
  };
  struct Amendment {
    SharedSpec spec;           // It is null for a deletion.
    std::uint64_t after_read;  // Only a later read can include it for certain.
  };
  struct Call {
    Term module, function;
    std::vector<Term> arguments;
    bool is_change = false;
    bool is_repeat = false;
  };

  std::optional<Term> next_node() const;
  void call(ProcessContext&, const Call&, const CallContinuation& then);
  void answered(ProcessContext&, Module&, const CallResult&);
  void finish_read(ProcessContext&, const Then&);
  void match_from(ProcessContext&, std::size_t index, const Term& id, const Found& then);
  void change(ProcessContext&, const Term& id, const char* function, const Term& argument,
              const Answer& then);

  Host& host_;
  const Term supervisor_;
  const HandlerNodes nodes_;
  Term avoided_;  // A call has failed on this node.
  std::vector<Module> modules_;
  OrderedTable<Term, Amendment> amendments_;  // by id

  std::uint64_t reads_ = 0;  // It numbers the reads that have begun.
  std::uint64_t expired_after_read_ = 0;
  std::optional<Term> read_node_;
  std::size_t open_answers_ = 0;
  bool reads_again_ = false;
};

}  // namespace supervisorring
