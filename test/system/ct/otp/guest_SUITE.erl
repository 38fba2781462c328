%% Asks a plain cluster and clusters with our nodes the same questions, and compares the answers.
%%
%% Each cluster has the BEAMs a and b, and a node x that runs the children of a supervisor. In the
%% plain cluster, those are gen_servers of an OTP supervisor. In the others all three are members,
%% and the children are C++ workers. differences/2 lists each answer that may differ from OTP's.
-module(guest_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(KINDS, [beam_member, hidden_c_node, published_c_node]).
%% The last one terminates x.
-define(TOPICS, [erl_call, jinterface, rebar3_release, mix_release, global, pg, rpc, mnesia,
                 printing, process_info, busy_process, sys, stop, supervisor, node_failure]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, Kind} || Kind <- ?KINDS].

groups() -> [{Kind, [], ?TOPICS} || Kind <- ?KINDS].

init_per_suite(Config) ->
    Tools = guest_tools:build(ring_cluster:root() ++ "/test/system/ct/otp/guest_SUITE_data/"),
    Mark = ring_cluster:mark(),
    Cluster = start(plain, Tools),
    Oracle = [{Topic, ask(Topic, Cluster)} || Topic <- ?TOPICS],
    ring_cluster:stop_since(Mark),
    ct:log("OTP's answers: ~tp", [Oracle]),
    [{tools, Tools}, {oracle, Oracle} | Config].

end_per_suite(_Config) -> ok.

init_per_group(Kind, Config) ->
    [{cluster, start(Kind, proplists:get_value(tools, Config))} | Config].

end_per_group(_Kind, _Config) -> ok.

erl_call(Config) -> compare(erl_call, Config).
jinterface(Config) -> compare(jinterface, Config).
rebar3_release(Config) -> compare(rebar3_release, Config).
mix_release(Config) -> compare(mix_release, Config).
global(Config) -> compare(global, Config).
pg(Config) -> compare(pg, Config).
rpc(Config) -> compare(rpc, Config).
mnesia(Config) -> compare(mnesia, Config).
printing(Config) -> compare(printing, Config).
process_info(Config) -> compare(process_info, Config).
busy_process(Config) -> compare(busy_process, Config).
sys(Config) -> compare(sys, Config).
stop(Config) -> compare(stop, Config).
supervisor(Config) -> compare(supervisor, Config).
node_failure(Config) -> compare(node_failure, Config).

%% guides/reference/differences-from-otp.md describes these.
differences(sys, _Kind) ->
    [{What, {error, {notsup, What}}}
     || What <- [replace_state, statistics, log, log_to_file, trace, install]];
differences(process_info, beam_member) -> [{trap_exit, {trap_exit, true}}];
differences(busy_process, beam_member) -> [{queue, [{message_queue_len, 0}, {messages, []}]}];
differences(_Topic, beam_member) -> [];
differences(erl_call, _CNode) -> [{{dynamic_name, x}, [failed]}];
differences(rpc, published_c_node) -> [{other_function, {error, undef}}, {closure, {error, undef}}];
differences(rpc, hidden_c_node) ->
    [{nodes, [node_name("b")]}, {nodes_of_x, []} | differences(rpc, published_c_node)];
differences(process_info, _CNode) -> [{memory, {error, {notsup, memory}}}, {memory_in_list, false}];
differences(supervisor, _CNode) -> [{suspend, {error, {notsup, suspend}}}];
differences(_Topic, _CNode) -> [].

compare(Topic, Config) ->
    #{kind := Kind} = Cluster = proplists:get_value(cluster, Config),
    case proplists:get_value(Topic, proplists:get_value(oracle, Config)) of
        {skip, _Why} = Skip ->
            Skip;
        [_ | _] = Oracle ->
            Expected = [{Question, proplists:get_value(Question, differences(Topic, Kind), Answer)}
                        || {Question, Answer} <- Oracle],
            Answers = ask(Topic, Cluster),
            ?assertEqual(Expected -- Answers, Answers -- Expected)
    end.

ask(Topic, Cluster) when Topic =:= erl_call; Topic =:= jinterface; Topic =:= rebar3_release;
                         Topic =:= mix_release ->
    guest_tools:Topic(Cluster);
ask(node_failure, #{a := A, x := X} = Cluster) ->
    case X of
        #{peer := _} -> ring_cluster:stop_beam(X);
        _ -> ring_cluster:kill(X)
    end,
    eventually(A, fun erlang:nodes/0, [node_name("b")]),
    ask(global, Cluster);
ask(Topic, #{a := A} = Cluster) ->
    in(A, fun() ->
        [{Question, outcome(Ask)} || {Question, Ask} <- guest_questions:Topic(Cluster)]
    end).

outcome(Ask) ->
    try Ask()
    catch
        error:{exception, Reason, _Stack} -> {error, Reason};
        error:{notsup, _} = Reason -> {error, Reason};
        exit:{Reason, {_Module, _Function, _Arguments}} when Reason =/= timeout -> {exit, Reason}
    end.

%% The clusters

start(Kind, #{elixir_ebin := Elixir} = Tools) ->
    [A, B, X] = start_nodes(Kind, ["-pa", Elixir]),
    [eventually(Beam, fun() -> [net_adm:ping(node_name(N)) || N <- ["a", "b", "x"]] end,
                [pong, pong, pong]) || Beam <- [A, B]],
    Tools#{kind => Kind, a => A, b => B, x => X, dir => ring_cluster:dir()}.

start_nodes(plain, Flags) ->
    Beams = [ring_cluster:start_beam(Name, Flags) || Name <- ["a", "b", "x"]],
    [in(Beam, fun log_lines:start/0) || Beam <- Beams],
    in(lists:last(Beams), fun() ->
        {ok, Pid} = supervisor:start_link({local, guests}, ?MODULE, []),
        unlink(Pid)
    end),
    Beams;
start_nodes(Kind, Flags) ->
    Workers = cpp_workers:compile("test/system/ct/workers/guest_worker.cpp", []),
    Names = ["a", "b"] ++ ["x" || Kind =:= beam_member],
    Env = #{join => connected, partitions => quorum, cluster_size => 3, workers => [Workers]},
    Beams = [ring_cluster:start_dropin(Name, Env, Flags) || Name <- Names],
    [pong = in(Beam, fun() -> net_adm:ping(node_name("a")) end) || Beam <- Beams],
    Nodes = [Node || #{node := Node} <- Beams],
    in(hd(Beams), fun() -> erpc:multicall(Nodes, guest_tools, supervise, []) end),
    dropin_kit:await_up(Beams),
    Args = ["--join", atom_to_list(node_name("a")), "--supervisor", "guests", "--workers", Workers,
            "--partitions", "quorum" | ["--published" || Kind =:= published_c_node]],
    CNodes = [ring_cluster:start_ringnode("x", Args) || Kind =/= beam_member],
    eventually(hd(Beams), fun() -> supervisorring:find(guests, 1) end, node_name("x")),
    eventually(fun() -> element(1, ring_cluster:command(node_name("x"), ["ready"])) end, 0),
    Beams ++ CNodes.

init([]) -> {ok, {#{}, []}}.
