%% What the stand-ins for a ring share in a test.

%% What supervisorring_test_scope finds. The test of a single server has only the cells.
-record(scope, {cells :: atomics:atomics_ref(),
                servers = #{} :: #{supervisorring:sup() => module()},
                is_strict = false :: boolean(),
                test = none :: none | pid(),
                owner = none :: none | pid()}). % supervisorring_sandbox_owner

%% A saved timer or message. docs/internals/formats.md has their format. In a sandbox, one also has
%% the note `callers', which no real store ever gets.
-record(row, {due :: supervisorring_requests:time(),
              number :: pos_integer(),
              id :: {Origin :: binary(), Counter :: pos_integer()},
              queue :: {timer, Name :: term()} | {message, Target :: supervisorring:child_name()},
              body :: tuple(),
              notes :: map()}).

%% An entry of supervisorring_sandbox_agenda. The items sort by their turn.
-record(item, {due :: supervisorring_requests:time(),
               server :: supervisorring:child_name(),
               work :: {passivate, reference()} | [#row{}, ...]}).
