// Terms to and from the buffers of the real erl_interface.
#include "supervisorring/ei.h"

#include <gtest/gtest.h>

#include <array>

#include "term_test_kit.h"

namespace supervisorring::ei_test {

using test::T;

TEST(AnEiBuffer, IsReadByTheDecodersOfErlInterface) {
  const EiBuffer request(T("{add,\"text\",-5}"));
  int index = 0, version = 0, arity = 0;
  std::array<char, MAXATOMLEN> name{}, text{};
  long number = 0;

  ASSERT_EQ(ei_decode_version(request->buff, &index, &version), 0);
  ASSERT_EQ(ei_decode_tuple_header(request->buff, &index, &arity), 0);
  ASSERT_EQ(ei_decode_atom(request->buff, &index, name.data()), 0);
  ASSERT_EQ(ei_decode_string(request->buff, &index, text.data()), 0);
  ASSERT_EQ(ei_decode_long(request->buff, &index, &number), 0);
  EXPECT_EQ(std::string(name.data()) + text.data() + std::to_string(number), "addtext-5");
  EXPECT_EQ(index, request->index);
}

TEST(AnEiBuffer, GivesItsTermWithOrWithoutAVersionByte) {
  for (const bool has_version : {true, false}) {
    EiBuffer reply;
    if (has_version) ei_x_encode_version(reply.get());
    ei_x_encode_map_header(reply.get(), 1);
    ei_x_encode_atom(reply.get(), "mean");
    ei_x_encode_double(reply.get(), 1.5);
    EXPECT_EQ(from_ei(*reply), T("#{mean => 1.5}"));
  }
}

TEST(AnEiBuffer, IsNotReferredToByItsTerm) {
  const Term large = binary(std::string(100'000, 'x'));
  EiBuffer buffer(large);
  const Term copy = from_ei(*buffer);
  buffer->buff[buffer->index - 1] = 'y';
  buffer = EiBuffer();
  EXPECT_EQ(copy, large);
}

TEST(AnEiBuffer, IsRefusedUnlessItHasOneWholeTerm) {
  EiBuffer buffer;
  EXPECT_THROW(from_ei(*buffer), BadTerm);
  ei_x_encode_list_header(buffer.get(), 1);
  ei_x_encode_atom(buffer.get(), "a");
  EXPECT_THROW(from_ei(*buffer), BadTerm);
  ei_x_encode_empty_list(buffer.get());
  EXPECT_EQ(from_ei(*buffer), T("[a]"));
  ei_x_encode_atom(buffer.get(), "b");
  EXPECT_THROW(from_ei(*buffer), BadTerm);
}

}  // namespace supervisorring::ei_test
