%% All members get SIGTERM under load. Nothing is lost, so none may log an error or a dropped state.
-module(stop_all_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

-define(NAMES, ["a", "b", "c"]).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [under_quorum, under_keep_all].

under_quorum(Config) -> stops_quietly(#{partitions => quorum, cluster_size => 3}, Config).

under_keep_all(Config) -> stops_quietly(#{partitions => keep_all}, Config).

stops_quietly(#{partitions := Policy} = Env, Config) ->
    Log = filename:join(proplists:get_value(priv_dir, Config), Policy),
    [begin
         Members = start(Env#{join => connected}),
         in(hd(Members), fun() ->
             [Run = supervisorring:call(tallies, Id, {add, 1}, 20000) || Id <- lists:seq(1, 30)],
             [0 = supervisorring:call(tallies, {unsaved, Id}, get) || Id <- lists:seq(1, 30)]
         end),
         [in(Member, fun() -> spawn(fun keep_adding/0) end) || Member <- Members, _ <- [1, 2]],
         stop(Members, GapMs, Log)
     end || {Run, GapMs} <- lists:enumerate([0, 30, 400])],
    ?assertEqual({error, enoent}, file:read_file(Log)).

keep_adding() ->
    catch supervisorring:call(tallies, {busy, rand:uniform(200)}, {add, 1}),
    timer:sleep(1),
    keep_adding().

start(Env) ->
    Members =
        server_kit:in_parallel(3, fun(N) -> ring_cluster:start_beam(lists:nth(N, ?NAMES)) end),
    server_kit:in_parallel(3, fun(N) ->
        Member = lists:nth(N, Members),
        {ok, _} = dropin_kit:start(Member, ring_cluster:executable(), Env),
        in(Member, fun() ->
            [true = net_kernel:connect_node(Node) || #{node := Node} <- Members],
            ok = application:load({application, ?MODULE, [{mod, {?MODULE, []}}]}),
            ok = application:start(?MODULE, permanent)
        end)
    end),
    server_kit:await_owners(hd(Members), tallies, ?NAMES),
    Members.

stop(Members, GapMs, Log) ->
    Monitors = [monitor(process, Peer) || #{peer := Peer} <- Members],
    Watch = fun() -> ok = logger:add_handler(alarms, ?MODULE, #{config => Log}), os:getpid() end,
    Signals = ["kill -TERM " ++ in(Member, Watch) || Member <- Members],
    Gap = case GapMs of 0 -> ";"; _ -> io_lib:format("; sleep ~f;", [GapMs / 1000]) end,
    "" = os:cmd(lists:flatten(lists:join(Gap, Signals))),
    [receive {'DOWN', Monitor, _, _, _} -> ok end || Monitor <- Monitors].

%% The user's application

start(_Type, []) ->
    'Elixir.Supervisorring':start_link([{name, tallies}, {on_demand, tally_server}]).

stop(_State) -> ok.

%% The logger handler

log(#{level := Level} = Event, #{config := Log}) ->
    Line = unicode:characters_to_binary(logger_formatter:format(Event, #{})),
    IsAlarm = logger:compare_levels(Level, warning) =:= gt orelse
        Level =:= warning andalso re:run(Line, "\\b(dropped|lost)\\b") =/= nomatch,
    %% The module peer of OTP 25 reports its own end.
    IsAlarm andalso string:find(Line, "peer_channel_terminated") =:= nomatch andalso
        file:write_file(Log, Line, [append, raw]).
