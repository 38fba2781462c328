%% The processes of a `DistributedSupervisor' on this node: its supervisor of the ring, between two
%% that its listeners need.
%%
%% The last one is the first to be stopped, while the children still run. It tells the other nodes.
%% On the only member of a ring, while that runs on, it forgets the children: a test that starts the
%% instance again finds it empty.
-module(supervisorring_instance).
-behaviour(supervisor).

-export([start_link/1]).
-export([init/1, start_farewell/1, farewell/2]).

%% `nodes': which members may own the children, the same on every node; `[]': all of them.
%% `max_children', `rebalance', `handoff' and `on_crash_loop': as for `Supervisorring'.
%% `listeners': modules with callbacks of `DistributedSupervisor.Listener'. The last two are taken
%% and change nothing: who is up and what runs is always known.
-type option() :: {name, supervisorring:sup()}
                | {nodes, [node()]}
                | {listeners, module() | [module()]}
                | {max_children, non_neg_integer() | infinity}
                | {rebalance, join | drain}
                | {handoff, start_first | stop_first}
                | {on_crash_loop, escalate | backoff}
                | {'cache_children?', boolean()}
                | {monitor_nodes, atom()}.
-export_type([option/0]).

%% So often may the children crash, in so many seconds.
-define(MAX_RESTARTS, 100).
-define(MAX_SECONDS, 1).

%% Starts the instance; raises `badkey', Elixir's KeyError, where it has no name.
-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) ->
    lists:keymember(name, 1, Options) orelse error({badkey, name, Options}),
    case [Option || Option <- Options, not is_option(Option)] of
        [] -> supervisorring_app:start_supervisor(fun() -> start(maps:from_list(Options)) end);
        Refused -> {error, {invalid_options, Refused}}
    end.

is_option({name, Name}) -> is_atom(Name) andalso Name =/= nil;
is_option({nodes, Nodes}) -> is_list(Nodes) andalso lists:all(fun is_atom/1, Nodes);
is_option({listeners, Modules}) -> lists:all(fun is_atom/1, lists:flatten([Modules]));
is_option({Flag, _} = Option)
  when Flag =:= max_children; Flag =:= rebalance; Flag =:= handoff; Flag =:= on_crash_loop ->
    supervisorring_global:is_flag(Option);
is_option({'cache_children?', Cached}) -> is_boolean(Cached);
is_option({monitor_nodes, Kind}) -> is_atom(Kind);
is_option(_Other) -> false.

start(#{name := Sup} = Options) ->
    supervisorring_connected:join(Sup),
    Name = binary_to_atom(<<(atom_to_binary(Sup))/binary, ".DistributedSupervisor">>),
    case supervisor:start_link({local, Name}, ?MODULE, Options) of
        {error, {shutdown, {failed_to_start_child, _Child, Reason}}} -> {error, Reason};
        {ok, _Pid} = Started -> Started;
        {error, _Reason} = Error -> Error
    end.

-spec init(#{name := supervisorring:sup(), _ => _}) ->
          {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init(#{name := Sup} = Options) ->
    supervisorring_names:await_orphans([supervisorring_listeners:name(Sup),
                                        supervisorring_global:global_name(Sup)]),
    Members = case Options of
                  #{nodes := [_ | _] = Nodes} -> Nodes;
                  _ -> all
              end,
    Listeners = lists:flatten([maps:get(listeners, Options, [])]),
    {ok, {#{intensity => 3},
          [#{id => listeners, start => {supervisorring_listeners, start_link, [Sup, Listeners]}}
           || Listeners =/= []]
          ++ [supervisorring_plain:child_spec(
                [{name, Sup}, {members, Members}, {max_restarts, ?MAX_RESTARTS},
                 {max_seconds, ?MAX_SECONDS}
                 | maps:to_list(maps:with([max_children, rebalance, handoff, on_crash_loop],
                                          Options))]),
              #{id => farewell, start => {?MODULE, start_farewell, [Sup]}, shutdown => infinity}]}}.

%% Starts the process that is stopped first.
-spec start_farewell(supervisorring:sup()) -> {ok, pid()}.
start_farewell(Sup) ->
    proc_lib:start_link(?MODULE, farewell, [Sup, self()]).

%% Runs in that process.
-spec farewell(supervisorring:sup(), Parent :: pid()) -> no_return().
farewell(Sup, Parent) ->
    process_flag(trap_exit, true),
    ok = proc_lib:init_ack({ok, self()}),
    receive
        {'EXIT', Parent, Reason} ->
            Children = children(Sup),
            {Status, _} = init:get_status(),
            case supervisorring_ring:nodes() of
                [_Alone] when Status =/= stopping, Reason =/= killed ->
                    [supervisorring:remove_child(Sup, Id) || {Id, _, _, _} <- Children],
                    ok;
                Members ->
                    Pids = [Pid || {_, Pid, _, _} <- Children, is_pid(Pid)],
                    supervisorring_listeners:terminating(Sup, Members -- [node()], Reason, Pids)
            end,
            exit(Reason)
    end.

%% None when the supervisor has given up.
children(Sup) ->
    try supervisor:which_children(Sup)
    catch exit:_ -> []
    end.
