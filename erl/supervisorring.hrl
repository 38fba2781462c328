%% What the processes of a member share.

%% The first element of what these processes send each other, so that it is not mistaken
%% for what a user sends.
-define(ORDER, '$supervisorring').

%% Keys of the process dictionary that more than one module reads.
-define(KEEPER_KEY, supervisorring_keeper).     % the row of the child that a keeper is starting
-define(TRANSFER_KEY, supervisorring_transfer). % `runner' while migrate/3 or conflict/3 runs
-define(HANDLER_KEY, supervisorring_handler).   % the context of a server's callback
-define(SERVER_KEY, supervisorring_server).     % `deleted' until a server has erased its record
-define(OWES_KEY, supervisorring_owes_replies). % `true' in a suspended server with deferred calls
-define(CASTS_KEY, supervisorring_casts).       % {Child, QueuedCasts} in a server that shuts down

%% What the store has of a server on demand. docs/internals/formats.md has the format.
-define(PLAIN_FORMAT, 1).
-define(ROWS_FORMAT, 2). % Release 0.6 refuses it, so it never loads a server without its rows.
-define(IS_KNOWN_FORMAT(Format), (Format =:= ?PLAIN_FORMAT orelse Format =:= ?ROWS_FORMAT)).
-record('$server', {format = ?PLAIN_FORMAT, version, state, horizon = 0, entries = #{}}).
%% The keys of two expired entries. One marks a deleted server, and one has the size of its rows.
-define(DELETED_MARK, '$deleted').
-define(ROWS_MARK, '$rows').

%% Tells a handoff that another function of the user has run than the one that it called.
-define(RAN(Function), {'$supervisorring_ran', Function}).

%% The pause of a server waits this long for deferred replies, as in
%% cnode/worker/child/native_child.cpp.
-define(DEFERRED_GRACE_MS, 500).

%% A child of a supervisor, from the order to start it until the program has taken note of
%% its end. One row for each instance, in the table of supervisorring_children.
-record(child,
        {key :: supervisorring_children:row_key() | {term(), '_', '_'} | '_',
         kind = keeper :: keeper | proxy | '_',
         spec :: term(),
         token :: integer() | '_',
         generation :: pos_integer() | undefined | '_', % of the program that ordered the start
         request = none :: term(),                % on whose behalf
         seq :: integer() | undefined | '_',      % its place in the supervisor's table
         keeper :: pid() | undefined | '_',
         pid :: pid() | undefined | '_',
         stand_in = none :: pid() | none | '_',   % gives a candidate its name at its adoption
         %% The last two until the program has taken note of them.
         state = starting :: starting | running | '_'
                           | {exited, Reason :: term()} | {failed, ignore | (Reason :: term())},
         told = 0 :: non_neg_integer() | '_'}).   % the generation that was told of its exit
