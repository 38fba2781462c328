// HashAgreement: in which format this member hashes keys, and which members do it differently.
//
// All members of a ring must place children alike. A member that starts asks all others, awaits()
// each of them, and may only go in when they agree with each other and with its own configuration.
// Once it is in, it learns from what new members say as long as no child runs, and then only
// remembers who disagrees.
#pragma once

#include <optional>
#include <vector>

#include "cluster/gossip/membership_config.h"

namespace supervisorring {

// Later ones outweigh earlier ones. none: OTP 25 is assumed.
enum class FormatSource { none, hint, file, learnt, configured };

class HashAgreement {
 public:
  explicit HashAgreement(const MembershipConfig&);

  HashFormat format() const { return format_; }
  FormatSource source() const { return source_; }
  const std::vector<Term>& others() const { return others_; }  // members that hash differently
  void keep_others(const LwwSet& up);                          // those that are still up

  // ---- while joining ----
  void begin() { awaited_.clear(), first_.reset(); }
  void awaits(const Term& node) { awaited_.push_back(node); }
  void answered(const Term& node) { std::erase(awaited_, node); }
  bool all_answered() const { return awaited_.empty(); }
  // Error: why this member cannot go in. True: format() or source() is another now.
  Result<bool> said_to_joining(const Term& node, HashFormat);

  // ---- later ----
  enum class Said { nothing_new, learnt, disagrees };
  // `is_fixed`: children run here, so the format must stay.
  Said said_to_member(const Term& node, HashFormat, bool is_up, bool is_fixed);
  // From a BEAM that would join this member, which is alone. True: it is taken.
  bool offered(HashFormat);
  // From the node that supervisors are read from. True: it is taken, since nothing better is known.
  bool hint(HashFormat);

 private:
  bool take(HashFormat, FormatSource);

  HashFormat format_ = HashFormat::minor_version_1;
  FormatSource source_ = FormatSource::none;
  const bool of_vm_;
  std::vector<Term> others_, awaited_;
  std::optional<Term> first_;  // the first that answered: the others must say the same
};

}  // namespace supervisorring
