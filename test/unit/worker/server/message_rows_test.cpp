#include "worker/server/message_rows.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "supervisorring/external_format.h"
#include "test_paths.h"

namespace supervisorring::message_rows_test {
namespace {

Term term(const char* text) { return parse_term(text).value(); }

MessageRow listed(const char* queue, const char* row) {
  return MessageRow::from_listing(RowQueue(term(queue)), term(row));
}

TEST(MessageRows, NameTheirParts) {
  const MessageRow message = listed("{message,{accounts,ada}}", "{7,{<<1>>,9},1000,{<<>>,0,0}}");
  EXPECT_EQ(message.queue.kind(), RowKind::message);
  EXPECT_EQ(message.queue.target(), term("{accounts,ada}"));
  EXPECT_EQ(message.number, 7);
  EXPECT_EQ(message.id, (RowId{term("<<1>>"), 9}));

  const RowQueue receipts(ReceiptKey{term("{accounts,bob}"), term("<<1>>")});
  EXPECT_EQ(receipts.term(), term("{receipt,{{accounts,bob},<<1>>}}"));
  EXPECT_EQ(receipts.receipt().sender, term("{accounts,bob}"));
}

TEST(MessageRows, StoreTheirNotesInTheId) {
  const MessageRow row =
      listed("{timer,daily}", "{7,{<<1>>,9},1000,{info,<<>>,1000,0,0,#{attempts => 3}}}");
  const store::SideRow side_row = row.encode();
  EXPECT_EQ(decode_whole(side_row.bytes).value(),
            term("{1,{timer,daily},{<<1>>,9,#{attempts => 3}},{info,<<>>,1000,0,0}}"));

  const MessageRow loaded = MessageRow::decode(side_row);
  EXPECT_EQ(loaded.listed(), row.listed());
  EXPECT_EQ(TimerBody::from(loaded.body).notes.retry.attempts, 3);
}

TEST(MessageRows, KeepTheIncarnationOfAStoredMark) {
  std::ifstream file(test_paths::golden("messages-1-marked-in.term"), std::ios::binary);
  const Term stored = decode_whole(Bytes(std::istreambuf_iterator<char>(file), {})).value();

  const MessageRow row = MessageRow::decode(read_side_rows(list({stored})).front());
  const TimerBody timer = TimerBody::from(row.body);
  EXPECT_EQ(timer.notes.marks, 2);
  EXPECT_EQ(timer.notes.marked_in, integer(4711));
  EXPECT_EQ(TimerBody::from(timer.term()).notes.marked_in, integer(4711));
}

TEST(MessageRows, AreRefusedWithAWrongPart) {
  EXPECT_THROW(RowQueue(term("{letter,x}")), BadTerm);
  EXPECT_THROW(listed("{message,ada}", "{7,{<<1>>,9},1000,{<<>>,0,0}}"), BadTerm);
  EXPECT_THROW(listed("{message,{accounts,ada}}", "{7,{<<1>>,nine},1000,{<<>>,0,0}}"), BadTerm);
  EXPECT_THROW(listed("{message,{accounts,ada}}", "{7,{<<1>>,9},1000,{text,0,0}}"), BadTerm);
  EXPECT_THROW(listed("{receipt,{{accounts,bob},origin}}", "{7,{<<1>>,9},1,{1,false}}"), BadTerm);
}

}  // namespace
}  // namespace supervisorring::message_rows_test
