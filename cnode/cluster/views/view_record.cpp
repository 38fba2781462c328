#include "cluster/views/view_record.h"

#include <algorithm>
#include <array>

#include "cluster/views/enum_atoms.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::array kOrigins{"fresh", "learner", "dissolved"};
// The rings of release 0.3 are random numbers below this.
constexpr std::int64_t kFirstDatedRing = std::int64_t{1} << 62;
constexpr int kRandomBitsOfRing = 19;

ViewRecord read_record(const Term& term) {
  if (!term.is_tuple() || term.size() < 2 || !term[0].is_atom("supervisorring_views"))
    throw BadTerm("expected {supervisorring_views, ...}");
  const bool is_first = term[1] == integer(1);
  if (!is_first && term[1] != integer(2)) throw BadTerm("expected version 1 or 2");
  if (!term.is_tuple(is_first ? 5 : 9)) throw BadTerm("expected another number of elements");
  ViewRecord record{read_view_number(term[2]), read_view_number(term[3]), read_voters(term[4])};
  if (is_first) {
    record.cluster = cluster_of_ring(record.voters.ring);
    return record;
  }
  record.replica = ReplicaId{term[5].to_int64()};
  record.directory = DirectoryId{term[6].to_int64()};
  record.cluster = ClusterId{term[7].to_int64()};
  record.origin = read_enum<Origin>(term[8], kOrigins);
  return record;
}

}  // namespace

std::int64_t new_ring_at(std::chrono::microseconds wall, std::uint64_t random) {
  const auto time = std::clamp<std::int64_t>(wall / std::chrono::milliseconds(1), 0,
                                             (kFirstDatedRing >> kRandomBitsOfRing) - 1);
  return kFirstDatedRing | time << kRandomBitsOfRing |
         static_cast<std::int64_t>(random % (1U << kRandomBitsOfRing));
}

ClusterId cluster_of_ring(std::int64_t ring) {
  return ring == 0 || ring >= kFirstDatedRing ? ClusterId{ring} : ClusterId::undated;
}

std::chrono::milliseconds birth_of(ClusterId cluster) {
  const std::int64_t dated = static_cast<std::int64_t>(cluster) & ~kFirstDatedRing;
  return std::chrono::milliseconds(dated >> kRandomBitsOfRing);
}

bool ViewRecord::is_heir_in(const Lineage& other) const {
  const auto is_self = [this](const auto& heir) { return heir.second == replica; };
  return other.has_parent() && other.parent == cluster && installed < other.first_view &&
         std::ranges::any_of(other.heirs, is_self);
}

ViewRecord ViewRecord::emptied() const {
  return {.reserved = reserved,
          .cluster = lineage.cluster,
          .origin = Origin::learner,
          .lineage = lineage};
}

Bytes write_view_file(const ViewRecord& record) {
  return external_form(tuple(atom("supervisorring_views"), integer(2), to_term(record.reserved),
                             to_term(record.installed), to_term(record.voters),
                             id_term(record.replica), id_term(record.directory),
                             id_term(record.cluster), enum_atom(record.origin, kOrigins)));
}

Result<ViewRecord> read_view_file(const Bytes& content) {
  return read_term_file<ViewRecord>(content, read_record);
}

}  // namespace supervisorring
