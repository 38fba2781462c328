// All commands of ringnode, in the order of its help.
#pragma once

#include "program/cli/commands/children.h"
#include "program/cli/commands/inspect.h"
#include "program/cli/commands/members.h"
#include "program/cli/commands/run.h"
#include "program/cli/commands/store.h"

namespace supervisorring::commands {

inline constexpr auto kCommands = std::to_array<Command>({
    {"run", "Run a node", "run a node in the foreground until it leaves",
     "--name cpp1@10.0.0.6 --join app@10.0.0.5 --supervisor Orders", add_run},
    {"workers", "Run a node", "load libraries of C++ workers and list their classes, offline",
     "./liborders.so", add_workers},

    {"status", "Inspect a cluster", "print what a running node sees: members, children, moves",
     "--name app@10.0.0.5", add_status},
    {"ready", "Inspect a cluster", "exit with 0 if a node is ready for load, or print why not",
     "--name app@10.0.0.5", add_plain<ready>},
    {"explain", "Inspect a cluster", "explain a child's placement and pending handoff",
     "--name app@10.0.0.5 Orders order-17", add_explain},
    {"plan", "Inspect a cluster",
     "print which children would move if members joined or left (a dry run)",
     "--name app@10.0.0.5 --without app@10.0.0.6", add_plan},
    {"place", "Inspect a cluster", "read one term per line and print its owner, offline",
     "--members a@h,b@h --otp 27 --supervisor Orders < ids.txt", add_place},

    {"list", "Work with saved data", "print the ids that have a saved state",
     "--name app@10.0.0.5 Orders", add_list},
    {"show", "Work with saved data", "print the saved state of a child",
     "--name app@10.0.0.5 Orders order-17", add_show},
    {"export", "Work with saved data",
     "write the saved states as JSON Lines, without activating them",
     "--name app@10.0.0.5 Orders | jq .state", add_export},
    {"messages", "Work with saved data", "list, retry or drop saved timers and messages",
     "--name app@10.0.0.5 Orders order-17", add_messages},
    {"check", "Work with saved data",
     "list the saved states that C++ workers would refuse (a dry run)",
     "--name app@10.0.0.5 --workers ./liborders.so Orders", add_check},

    {"terminate", "Change a child",
     "stop a child until a member joins or leaves, or a server until its next request",
     "--name app@10.0.0.5 Orders order-17", add_change<ChildCommand::terminate>},
    {"restart", "Change a child", "start a child that is terminated, in backoff or quarantined",
     "--name app@10.0.0.5 Orders order-17", add_change<ChildCommand::restart>},
    {"delete", "Change a child", "terminate a child, and delete it with its checkpoints",
     "--name app@10.0.0.5 Orders order-17", add_change<ChildCommand::remove>},

    {"drain", "Maintain a node",
     "hand off all children of a node, which gets none until undrain or a restart",
     "--name app@10.0.0.5 --wait 300s", add_drain},
    {"undrain", "Maintain a node", "have a drained or cordoned node own children again",
     "--name app@10.0.0.5", add_undrain},
    {"cordon", "Maintain a node",
     "have a node keep its children and get no new ones, until uncordon or a restart",
     "--name app@10.0.0.5", add_plain<cordon>},
    {"uncordon", "Maintain a node", "the same as undrain", "--name app@10.0.0.5", add_undrain},

    {"bootstrap", "Change the membership",
     "found a cluster with this node and those connected to it", "--name app@10.0.0.5",
     add_plain<bootstrap>},
    {"leave", "Change the membership",
     "make a node hand off its children and leave; a C node then exits", "--name app@10.0.0.5",
     add_leave},
    {"remove", "Change the membership", "remove a dead member from the ring",
     "--name app@10.0.0.5 app@10.0.0.6", add_remove},

    {"backup", "Manage the store",
     "write the dynamic children and the checkpoints of a running cluster to a file",
     "--name app@10.0.0.5 - | gzip > ring.backup.gz", add_backup},
    {"restore", "Manage the store",
     "add the children and checkpoints of a backup to a running cluster",
     "--name app@10.0.0.5 <(zcat ring.backup.gz)", add_restore},
    {"pause", "Manage the store", "fire no timers and deliver no saved messages until resume",
     "--name app@10.0.0.5", add_plain<pause_deliveries>},
    {"resume", "Manage the store", "end a pause of timers and messages", "--name app@10.0.0.5",
     add_plain<resume_deliveries>},
    {"displaced", "Manage the store",
     "list the states that a younger cluster held for ids of this one", "--name app@10.0.0.5",
     add_displaced},
    {"schema", "Manage the store",
     "print the SQL that creates or upgrades the tables in PostgreSQL, offline",
     "--role app | psql \"$DATABASE_URL\"", add_schema},

    {"port", "", "run as the port program of a BEAM node (internal)", "", add_port},
    {"host", "", "run the C++ children of a BEAM node (internal)", "", add_host},
    {"gtest", "", "run a library of mix supervisorring.test (internal)", "", add_gtest},
    {"unlocked", "", "exit with 0 if no node runs in a data directory", "", add_unlocked},
});

}  // namespace supervisorring::commands
