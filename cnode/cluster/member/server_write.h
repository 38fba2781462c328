// ServerWrite: what a server on demand asks the store to commit, and the terms of its parts.
//
//     Record  = Bytes | {base, Bytes} | {splice, Head, Delta}    (worker/server/splicer.h)
//     Edits   = {Erase :: [Name], Put :: [SideRow]}
//     SideRow = {Name, Due, Bytes}
//
// To erase the name <<"k">> is to erase all lazy rows. The parsers return nullopt for other terms.
#pragma once

#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "cluster/member/side_rows.h"
#include "supervisorring/term.h"

namespace supervisorring {

Term side_rows_term(std::span<const store::SideRow>);
std::optional<std::vector<store::SideRow>> side_rows_in(const Term&);
// The same, but it throws BadTerm.
std::vector<store::SideRow> read_side_rows(const Term&);

struct ServerWrite {
  // Their fields are binaries, which share their bytes with the server.
  struct Whole {
    Term bytes;
  };
  struct Base {
    Term bytes;
  };
  struct Splice {
    Term head, delta;
  };
  using Record = std::variant<Whole, Base, Splice>;

  Record record;
  store::SideRowEdits edits;

  // Returns null for a splice.
  const Term* whole_bytes() const;

  // Only the write of a server on a BEAM has these terms.
  static std::optional<ServerWrite> from(const Term& record, const Term& edits);
  Term record_term() const;
  Term edits_term() const;
};

}  // namespace supervisorring
