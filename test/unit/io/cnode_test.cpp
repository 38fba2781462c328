// CNode, as a program with a main of its own uses it.
#include "supervisorring/cnode.h"

#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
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

TEST_F(EmbeddedNode, GivesItsLogToTheProgram) {
  struct Thrower : GenServer {
    CallReaction handle_call(const Term&, const From&) override { throw std::out_of_range("far"); }
  };
  node_->workers().add<Thrower>("Elixir.Greeter");
  std::string log;
  node_->on_log([&](GenServer::Severity severity, const std::string& text) {
    EXPECT_EQ(severity, GenServer::Severity::error);
    log += text;
  });
  std::thread running([this] { node_->run(); });
  const Answer failed = node_->call_child(atom("greeters"), atom("ada"), Term()).get();
  node_->leave();
  running.join();
  EXPECT_EQ(::testing::PrintToString(failed.value), "{cpp_exception,<<\"far\">>}");
  EXPECT_NE(log.find("(std::out_of_range)"), std::string::npos) << log;
}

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

// milliseconds::max() overflowed to a timeout in the past.
TEST_F(EmbeddedNode, WaitsForAReplyWithTheLongestTimeout) {
  struct Slow : GenServer {
    CallReaction handle_call(const Term& request, const From&) override {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      return reply(request);
    }
  };
  node_->workers().add<Slow>("Elixir.Greeter");
  std::thread running([this] { node_->run(); });
  const auto longest = std::chrono::milliseconds::max();
  EXPECT_EQ(node_->call_child(atom("greeters"), atom("ada"), integer(1), longest).get().value,
            integer(1));
  EXPECT_EQ(node_->call(atom("ada"), integer(2), longest).get().value, integer(2));
  node_->leave();
  running.join();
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

class Aborting : public GenServer {
  InitResult init(const Term&) override {
    process().log(Severity::error, "last words");
    std::abort();
  }
};

// The test runs in two processes, and only the first can remove the directory.
void run_aborting_child(const std::string& directory) {
  (void)std::signal(SIGABRT, [](int) { ::_exit(42); });
  ::setenv("RELEASE_COOKIE", "secret", 1);
  CNodeOptions options{.name = "faulting@127.0.0.1", .data_dir = directory};
  options.node_port = testing::free_port();
  CNode node(options);
  node.workers().add<Aborting>("Elixir.Aborting");
  node.define_supervisor(atom("engines"),
                         {.children = {WorkerSpec{atom("e1"), "Elixir.Aborting"}}});
  node.run();
}

TEST(OwnMainDeathTest, AFaultNamesTheChildAndThenRunsTheProgramsOwnHandler) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto directory_of = [](pid_t pid) {
    return ::testing::TempDir() + "faulting-" + std::to_string(pid);
  };
  EXPECT_EXIT(run_aborting_child(directory_of(::getppid())), ::testing::ExitedWithCode(42),
              "last words.*SIGABRT in .*Aborting., in init, as child e1 of engines");
  std::filesystem::remove_all(directory_of(::getpid()));
}

}  // namespace
}  // namespace supervisorring
