// The terms are those of docs/internals/protocol.md, which a server on a BEAM reads too.
#include "worker/server/table_request.h"

#include <gtest/gtest.h>

#include "term_test_kit.h"

namespace supervisorring::table_request_test {

using test::T;

TEST(ATableChange, KeepsItsTermWithEveryGuardOperationAndJob) {
  const Term operations =
      T("[{append,{dead,[]},5,a},{set,{timer,t},6,b},{clear,{timer,t}},purge,{erase,1,{o,2}},"
        "{update,3,{o,4},7,c}]");
  for (const char* guard :
       {"always", "delivered", "{has,1,{o,2}}", "[{has,1,{o,2}}]", "{next,{receipt,{s,o}},1,2,3}"})
    for (const char* job : {"[]", "delete", "{cast,<<1>>}"}) {
      const Term change = tuple(atom("$messages"), T(guard), operations, T(job));
      EXPECT_EQ(TableChange::from(change).term(), change);
    }
}

TEST(ATableChange, IsRefusedWithAWrongPart) {
  for (const char* text : {"{'$messages',never,[],[]}", "{'$messages',always,[{erase,1}],[]}",
                           "{'$messages',always,[{set,q,1,b}],[]}", "{'$messages',always,[],run}"})
    EXPECT_THROW(TableChange::from(T(text)), BadTerm) << text;
}

}  // namespace supervisorring::table_request_test
