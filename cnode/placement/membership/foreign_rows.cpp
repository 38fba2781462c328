#include "placement/membership/foreign_rows.h"

#include <utility>

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "storage/checkpoints/whole_version.h"

namespace supervisorring {

void ForeignRows::send(ProcessContext& context, const Term& node,
                       const store::Message& message) const {
  const Term body = tuple(atom("foreign_rows"), binary(store::encode(message)));
  context.send_noconnect(tuple(kPeerName, node), peer_message(peer_box_.pid(), body));
}

void ForeignRows::lend(const store::Page& page) {
  lent_.clear();
  for (const store::Record& record : page.records)
    for (const store::Version& version : record.versions)
      if (version.side_rows.apart) lent_[version.side_rows.digest] = version.side_rows.apart->held;
}

// Damage marks the record, so that the next offer leaves it out.
store::Rows ForeignRows::answer(const store::FetchRows& fetch) const {
  const auto held = lent_.find(fetch.digest);
  if (held == lent_.end()) return {fetch.id};

  auto page = rows_of_whole_version(records_.replica(), *held->second, fetch.wanted.from);
  if (!page) return {fetch.id};
  return {fetch.id, store::Rows::Outcome::read, std::move(page).value()};
}

RowSource ForeignRows::source(const Term& node, const store::SideRows& rows) {
  return [this, node, digest = rows.digest](ProcessContext& context, const std::string& from,
                                            RowsAnswer then) {
    open_ = Request{context.time().now + kStoreTimeout, std::move(then)};
    send(context, node, store::FetchRows{++requests_, digest, {from}, {}});
  };
}

void ForeignRows::conclude(ProcessContext& context, Result<store::RowsPage> page) {
  if (const auto request = std::exchange(open_, std::nullopt))
    request->then(context, std::move(page));
}

Result<bool> ForeignRows::handle(ProcessContext& context, const Term& node, const Term& bytes) {
  auto message = store::decode_message(bytes.is_binary() ? bytes.bytes() : "");
  if (!message) return Error{"from " + to_text(node, 100) + ": " + message.error()};
  if (const auto* const fetch = std::get_if<store::FetchRows>(&*message))
    send(context, node, answer(*fetch));

  auto* const rows = std::get_if<store::Rows>(&*message);
  if (rows == nullptr || rows->id != requests_) return true;
  if (rows->outcome == store::Rows::Outcome::read) conclude(context, std::move(rows->page));
  else conclude(context, Error{"their member cannot read the rows of a state"});
  return true;
}

void ForeignRows::tick(ProcessContext& context) {
  if (open_ && context.time().now >= open_->until)
    conclude(context, Error{"their member does not send the rows of a state"});
}

}  // namespace supervisorring
