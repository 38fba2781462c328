// The flags of the commands that inspect a cluster.
#pragma once

#include "program/cli/admin_commands.h"
#include "program/cli/commands/admin_flags.h"
#include "program/cli/place_command.h"

namespace supervisorring::commands {

inline Action add_status(CLI::App& command) {
  struct Options {
    AdminOptions node;
    bool as_term = false, as_json = false;
  };
  const auto options = with_admin_flags<Options>(command);
  CLI::Option* const term = add_term_flag(command, options->as_term);
  command.add_flag("--json", options->as_json, "print JSON instead")->excludes(term);

  return [options] {
    StatusForm form = StatusForm::text;
    if (options->as_term) form = StatusForm::term;
    if (options->as_json) form = StatusForm::json;
    print_status(options->node, form);
  };
}

inline Action add_explain(CLI::App& command) {
  struct Options : OneChild {
    bool as_term = false;
  };
  const auto options = with_admin_flags<Options>(command);
  add_term_flag(command, options->as_term);
  add_child_arguments(command, *options);

  return [options] { explain(options->node, options->supervisor, options->id, options->as_term); };
}

inline Action add_plan(CLI::App& command) {
  struct Options {
    AdminOptions node;
    std::vector<std::string> without, with;
    bool as_term = false;
  };
  const auto options = with_admin_flags<Options>(command);
  add_term_flag(command, options->as_term);
  add_repeated(command, "--without", options->without,
               "an up member that would be gone; may be repeated");
  add_repeated(command, "--with", options->with, "a node that would come up; may be repeated");

  return [options] { plan(options->node, options->without, options->with, options->as_term); };
}

inline Action add_place(CLI::App& command) {
  const auto options = std::make_shared<PlaceOptions>();
  command
      .add_option("--members", options->members, "the up members: a@h,b@h; one of weight 2 twice")
      ->required();
  command.add_option("--otp", options->otp, "the OTP release of the members")
      ->transform(otp_release())
      ->required();
  command.add_option("--supervisor", options->supervisor,
                     "terms are ids of this supervisor's children; otherwise whole keys");

  return [options] { return place(*options); };
}

}  // namespace supervisorring::commands
