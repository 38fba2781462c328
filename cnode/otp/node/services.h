// Services: the registered processes that every node has for others to call.
//
// net_kernel answers net_adm:ping/1. rex runs functions for rpc and for ei_rpc. Like OTP's, both
// ignore what they do not know.
#pragma once

#include "otp/node/rpc.h"

namespace supervisorring {

class NetKernel final : public Process {
 public:
  void handle_message(ProcessContext& context, const Term& message) override;
};

class Rex final : public Process {
 public:
  explicit Rex(Kernel& kernel) : kernel_(kernel) {}
  void handle_message(ProcessContext& context, const Term& message) override;

 private:
  void handle_gen_call(ProcessContext& context, const Term& from, const Term& request);
  void handle_plain(ProcessContext& context, const Term& from, const Term& request);
  // `request`: {_, Module, Function, Arguments, _}. False: there are too many processes.
  bool run(RpcMode mode, const Term& request, const Term& mark);

  Kernel& kernel_;
};

// What the embedding program's code runs as (Node::run, Node::at_start). Does nothing by itself.
class OwnProcess final : public Process {
 public:
  void handle_message(ProcessContext&, const Term&) override {}
};

}  // namespace supervisorring
