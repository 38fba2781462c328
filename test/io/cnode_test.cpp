// CNode, as a program with a main of its own uses it.
#include "supervisorring/cnode.h"

#include <gtest/gtest.h>

#include <thread>

#include "program.h"
#include "temporary_directory.h"

namespace supervisorring {
namespace {

using testing::Epmd;
using testing::TemporaryDirectory;

class Greeter : public GenServer {
  CallReaction handle_call(const Term& name, const From&) override {
    return reply(tuple(atom("hello"), name));
  }
};

class EmbeddedNode : public ::testing::Test {
 protected:
  EmbeddedNode() {
    CNodeOptions options{.name = "embedded@127.0.0.1"};
    options.cookie_file = temporary_.file("cookie", "secret\n");
    options.data_dir = temporary_.path("data");
    options.epmd_port = epmd_.port();
    options.log_level = "error";
    options.handle_signals = false;
    node_ = std::make_unique<CNode>(options);
    node_->workers().add<Greeter>("Elixir.Greeter");
    node_->define_supervisor(atom("greeters"),
                             {.children = {WorkerSpec{atom("ada"), "Elixir.Greeter"}}});
  }

  TemporaryDirectory temporary_;
  Epmd epmd_;
  std::unique_ptr<CNode> node_;
};

// A call before the node served never came back.
TEST_F(EmbeddedNode, AnswersWhatWasAskedBeforeItStarted) {
  auto owner = node_->find(atom("greeters"), atom("ada"));
  std::thread running([this] { EXPECT_EQ(node_->run(), to_int(ExitStatus::ok)); });
  EXPECT_EQ(owner.get().value, atom("embedded@127.0.0.1"));
  Answer reply;
  for (int tries = 0; !reply.ok && tries < 1000; ++tries) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    reply = node_->call(atom("ada"), integer(1)).get();
  }
  EXPECT_EQ(reply.value, tuple(atom("hello"), integer(1)));
  EXPECT_EQ(node_->terminate_child(atom("greeters"), atom("ada")).get().value, atom("ok"));
  EXPECT_TRUE(node_->restart_child(atom("greeters"), atom("ada")).get().value.is_tagged("ok", 2));
  node_->leave();
  running.join();
  EXPECT_FALSE(node_->call(atom("ada"), integer(1)).get().ok);
}

TEST_F(EmbeddedNode, LeavesIfItWasToldToBeforeItStarted) {
  node_->leave();
  EXPECT_EQ(node_->run(), to_int(ExitStatus::ok));
}

TEST_F(EmbeddedNode, RefusesAMalformedSupervisorAtOnce) {
  const WorkerSpec twice{atom("x"), "Elixir.Greeter"};
  EXPECT_THROW(node_->define_supervisor(atom("s"), {.children = {twice, twice}}),
               std::invalid_argument);
}

}  // namespace
}  // namespace supervisorring
