// ServerRecord: what a server on demand saves as its state. docs/internals/formats.md has the
// format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/member/server_write.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

// What a server remembers of a request.
struct RequestEntry {
  WallMs until;
  Term result;  // {ok, Reply} or {failed, Reason}

  // Throws BadTerm.
  static RequestEntry from(const Term& entry) { return {WallMs{entry[0].to_int64()}, entry[1]}; }
  Term term() const { return tuple(to_term(until), result); }
};

// An encoded state.
struct Snapshot {
  Term version;
  Term bytes;  // a binary in the external format, without the version byte at its start

  static Snapshot of(Term version, const Term& state);
  // The limit on a state also counts that byte.
  std::size_t size() const { return 1 + bytes.bytes().size(); }
};

// The fields that follow the state. The three marks are stored as entries.
struct SavedRequests {
  WallMs horizon{};
  std::vector<std::pair<Term, RequestEntry>> entries = {};  // with their keys
  bool is_deleted = false;                                  // The server has deleted itself.
  std::size_t own_row_bytes = 0;                            // of the application's rows
  Term defaults = {};                                       // See worker/child/later_fields.h.

  Bytes encode() const;
};

// The requests and the side rows are parsed on demand, so that an operator can still read the state
// of a record in which they are malformed.
class ServerRecord {
 public:
  // It is the second while the server has rows, so that release 0.6 does not load it without them.
  enum class Format : std::uint8_t { plain = 1, with_rows = 2 };
  static Format format_for(std::size_t own_row_bytes) {
    return own_row_bytes > 0 ? Format::with_rows : Format::plain;
  }

  ServerRecord(const Term& version, const Term& state, const SavedRequests&);
  // Returns nullopt for any other term, such as the checkpoint of a plain child.
  static std::optional<ServerRecord> from(const Term&);
  // On its way to a C++ instance, a record has the list of its side rows in it.
  Term term(const Term& side_rows = {}) const;
  // On that way, it can also be marked as a takeover (takeover.h). The mark is never stored.
  Term as_takeover() const;
  bool is_takeover() const;

  struct Encoded {
    Term record;        // a binary
    Snapshot snapshot;  // It shares the bytes of the record.
  };
  // Puts a record together from its encoded parts, so that the state is not encoded again.
  static Encoded encode(Format, const Snapshot&, BytesView requests);

  const Term& version() const;
  const Term& state() const;
  // These three take a malformed mark for none.
  bool is_deleted() const;
  std::size_t own_row_bytes() const;
  Term defaults() const;
  // These two throw BadTerm.
  SavedRequests requests() const;
  std::vector<store::SideRow> side_rows() const;

 private:
  explicit ServerRecord(Term term) : term_(std::move(term)) {}
  const Term* mark(const char* key) const;

  Term term_;
};

}  // namespace supervisorring
