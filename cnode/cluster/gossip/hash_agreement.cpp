#include "cluster/gossip/hash_agreement.h"

#include <algorithm>

namespace supervisorring {

HashAgreement::HashAgreement(const MembershipConfig& config) : of_vm_(config.format_of_vm) {
  if (config.format) take(*config.format, FormatSource::configured);
  else if (config.facts) take(config.facts->format, FormatSource::file);
  else if (config.ring_file && config.ring_file->format)
    take(*config.ring_file->format, FormatSource::file);
}

bool HashAgreement::take(HashFormat format, FormatSource source) {
  format_ = format;
  source_ = source;
  return true;
}

void HashAgreement::keep_others(const LwwSet& up) {
  std::erase_if(others_, [&](const Term& node) { return !up.is_member(node); });
}

Result<bool> HashAgreement::said_to_joining(const Term& node, HashFormat format) {
  const bool is_other = format != format_;
  if (is_other && (first_ || source_ == FormatSource::configured)) {
    const std::string who = source_ != FormatSource::configured
                                ? " and " + to_text(*first_) + " as OTP "
                            : of_vm_ ? ", and this BEAM as OTP "
                                     : ", and --otp says ";
    return Error{to_text(node) + " hashes as OTP " + std::to_string(otp_of_hash_format(format)) +
                 " does" + who + std::to_string(otp_of_hash_format(format_)) +
                 ": they disagree on where children belong"};
  }
  if (!first_) first_ = node;
  return (is_other || source_ < FormatSource::learnt) &&
         take(format, std::max(source_, FormatSource::learnt));
}

HashAgreement::Said HashAgreement::said_to_member(const Term& node, HashFormat format, bool is_up,
                                                  bool is_fixed) {
  const bool agrees = format == format_;
  if (agrees) std::erase(others_, node);
  if (agrees ? source_ < FormatSource::learnt : source_ <= FormatSource::hint && !is_fixed)
    return take(format, FormatSource::learnt), Said::learnt;
  if (agrees || !is_up || std::ranges::find(others_, node) != others_.end())
    return Said::nothing_new;
  if (others_.size() < kMaxLwwNames) others_.push_back(node);
  return Said::disagrees;
}

bool HashAgreement::offered(HashFormat format) {
  return format != format_ && source_ != FormatSource::configured &&
         take(format, FormatSource::learnt);
}

bool HashAgreement::hint(HashFormat format) {
  return source_ == FormatSource::none && take(format, FormatSource::hint);
}

}  // namespace supervisorring
