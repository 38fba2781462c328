%% The ring of uptime_SUITE and its routine work. An action is {Name, cheap | costly, Run}, where
%% Run takes the numbers of its repetitions. No number comes twice.
-module(uptime_actions).
-include_lib("stdlib/include/assert.hrl").

-export([start_ring/2, await_rest/1, questions/1, servers/1, maintenance/1, new_names/1]).

-import(ring_cluster, [in/2, in/3, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(MS, 30000).
-define(CALLERS, 32).
%% The servers of `brief' and `brief_cpp' are passivated at once.
-define(SUPERVISORS,
        [[{name, kept}, {on_demand, scripted_server}, {members, beam}, {passivate_after, infinity}],
         [{name, brief}, {on_demand, scripted_server}, {members, beam}, {passivate_after, 1}],
         [{name, kept_cpp}, {on_demand, scripted_worker}, {passivate_after, infinity}],
         [{name, brief_cpp}, {on_demand, scripted_worker}, {passivate_after, 1}],
         [{name, added}, {members, beam}]]).

%% The ring has the README's settings. The client stays, and the visitors come and go.
start_ring(Store, Config) ->
    Database = maps:from_list([{database, postgres_kit:start("database")} || Store =:= postgres]),
    Urls = [postgres_kit:url(Server) || Server <- maps:values(Database)],
    [OfA, OfB, OfX] = Ports = [free_port:reserve() || _ <- "abx"],
    Workers = proplists:get_value(workers, Config),
    Env = maps:from_list([{partitions, quorum}, {cluster_size, 3}, {workers, [Workers]},
                          {program, ring_cluster:executable()} | [{store, Url} || Url <- Urls]]),
    Members = [node_name("a"), node_name("b")],
    [A, B] = [beam(Name, Env#{http => address(Port), join => [hd(Members) || Name =/= "a"]})
              || {Name, Port} <- [{"a", OfA}, {"b", OfB}]],
    [server_kit:supervise(Beam, Options) || Options <- ?SUPERVISORS, Beam <- [A, B]],
    Flags = ["--partitions", "quorum", "--cluster-size", "3"
             | lists:append([["--store", Url] || Url <- Urls])],
    X = server_kit:c_node("x", ["a"], [kept_cpp, brief_cpp], ["--http", address(OfX) | Flags],
                          Config),
    server_kit:await_owners(A, kept_cpp, ["a", "b", "x"]),
    in(A, fun() -> [call(kept(N), [{add, 1}]) || N <- lists:seq(1, ?CALLERS)] end),
    Database#{store => Store, a => A, b => B, x => X, ports => Ports, flags => Flags,
              workers => Workers, client => beam("client", #{members => Members})}.

%% Loading a module adds atoms, so all are loaded first, as in a release.
beam(Name, Env) ->
    Beam = ring_cluster:start_beam(Name, ["-kernel", "logger_level", "critical"]),
    {ok, _} = ring_cluster:start_application(Beam, Env),
    in(Beam, fun() ->
        {ok, Modules} = application:get_key(supervisorring, modules),
        ok = code:ensure_modules_loaded([?MODULE, uptime_levels, re, timer, rand | Modules])
    end),
    Beam.

address(Port) -> "127.0.0.1:" ++ integer_to_list(Port).

%% A handoff passivates the servers that are kept, so they are called again.
await_rest(#{a := A, client := Client}) ->
    Active = fun() -> [supervisorring:which_children(Sup) || Sup <- [brief, brief_cpp]] end,
    eventually(A, Active, [[], []]),
    in(Client, fun() -> [call(kept(N), []) || N <- lists:seq(1, 3 * ?CALLERS)] end).

%% Commands and routes that change nothing, also about what does not exist

questions(#{ports := Ports, workers := Workers}) ->
    Route = fun(Path, Statuses) ->
        each(fun(N) ->
            Status = http_status(pick(N, Ports), numbered(Path, N)),
            ?assert(lists:member(Status, Statuses), {Path, Status})
        end)
    end,
    Routes = [{"/", [200]}, {"/health/live", [200]}, {"/health/ready", [200]}, {"/metrics", [200]},
              {"/status", [200]}, {"/state", [200]}, {"/children?text=id#", [200]},
              {"/child?sup=kept_cpp&id=id#", [200]}, {"/child?sup=added&id=id#", [200, 404]},
              {"/child?sup=sup#&id=id#", [404]}, {"/dead_letters?sup=sup#", [200, 404]},
              {"/plan?without=node#@host", [200, 404]}, {"/page#", [404]}],
    Answered = ["status", "ready", "list kept_cpp", "export kept_cpp", "messages kept_cpp",
                "show kept_cpp {kept_cpp,1}", "explain kept_cpp {kept_cpp,1}", "bootstrap",
                "plan --with node#@host", "check kept_cpp --workers " ++ Workers],
    Unknown = [Verb ++ Child || Verb <- ["explain", "show", "messages", "restart", "delete"],
                                Child <- [" kept_cpp id#", " added {id#,1}", " sup# id#"]]
        ++ ["terminate added id#", "displaced kept_cpp id#", "list sup#", "export sup#",
            "messages sup#", "check sup# --workers " ++ Workers, "remove node#@host"],
    [{routes, cheap, fun(Ns) -> [(Route(Path, Statuses))(Ns) || {Path, Statuses} <- Routes] end},
     {commands, costly,
      each(fun(N) -> [{0, _} = command(member(N), numbered(Line, N)) || Line <- Answered] end)},
     {unknown, costly, each(fun(N) -> [ask_in_vain(Line, N) || Line <- Unknown] end)},
     {jobs, costly, fun jobs/1}].

ask_in_vain(Line, N) ->
    {Status, Output} = command(member(N), numbered(Line, N)),
    ?assert(Status =/= 0 orelse Output =:= "", {Line, Output}),
    ?assertEqual(nomatch, re:run(Output, "refused|in time|closed"), {Line, Output}).

%% One VM stands for many, since it takes a name for each job.
jobs(Numbers) ->
    visit(Numbers, fun(_) ->
        ring_cluster:configure(#{join => connected}),
        [os:putenv("RELEASE_" ++ Key, Value)
         || {Key, Value} <- [{"COMMAND", "eval"}, {"DISTRIBUTION", "name"},
                             {"NODE", "a@127.0.0.1"}]]
    end).

visit(Numbers, Prepare) ->
    Visitor = ring_cluster:start_unnamed(["-kernel", "logger_level", "critical"]),
    [in(Visitor, fun() ->
         Prepare(N),
         {ok, _} = application:ensure_all_started(supervisorring),
         [call(kept(Id), []) || Id <- [N, N + 1, N]],
         ok = application:stop(supervisorring),
         ok = net_kernel:stop()
     end) || N <- Numbers],
    ring_cluster:stop_beam(Visitor).

%% The lives of servers and children, in both languages

servers(#{a := A, b := B, client := Client}) ->
    Brief = fun(Kind, N) -> {pick(N, [brief, brief_cpp]), {Kind, N}} end,
    Deletion = fun(N) ->
        {Sup, _} = Id = Brief(deleted, N),
        1 = call(Id, [{add, 1}]),
        ok = supervisorring:remove_child(Sup, Id)
    end,
    Child = fun(N) ->
        {ok, _} = supervisorring:start_child(added, spec(N)),
        ok = supervisorring:remove_child(added, N)
    end,
    [{calls, cheap, on(Client, fun(N) -> call(kept(N), [{add, 1}]) end)},
     {activations, cheap, on(Client, fun(N) -> 0 = call(Brief(unknown, N), []) end)},
     {crashes, cheap, on(A, fun(N) -> ?assertExit(_, call(kept(N), [raise])) end)},
     {timers, cheap, on(B, fun(N) -> call(kept(N), [{schedule, N, 1, [{add, 1}]}]) end)},
     {messages, cheap, on(A, fun(N) -> call(kept(N), [{tell, kept(N + 1), [{add, 1}]}]) end)},
     {deletions, cheap, on(B, Deletion)}, {children, cheap, on(A, Child)}].

spec(Id) -> #{id => Id, start => {gen_event, start_link, []}}.

on(Beam, Action) ->
    fun(Numbers) ->
        Share = fun(Caller) ->
            %% Each repetition has a process of its own, as a web request does.
            lists:foreach(fun(N) -> server_kit:in_parallel(1, fun(_) -> Action(N) end) end,
                          [N || N <- Numbers, abs(N) rem ?CALLERS =:= Caller - 1])
        end,
        in(Beam, fun() -> server_kit:in_parallel(?CALLERS, Share) end, infinity)
    end.

%% Commands that change something, and exclude each other

maintenance(#{a := A}) ->
    File = filename:join(ring_cluster:dir(), "backup"),
    [{maintenance, costly, each(fun(N) ->
         {ok, _} = in(A, fun() -> supervisorring:start_child(added, spec(child)) end),
         [{0, _} = command("b", Verb ++ " added child")
          || Verb <- ["terminate", "restart", "delete"]],
         [{0, _} = command(member(N), Line)
          || Line <- ["backup " ++ File, "restore " ++ File, "cordon", "uncordon",
                      "drain", "undrain"]],
         ok = file:delete(File)
     end)}].

%% Nodes that come and go under new names

new_names(Ring) ->
    Client = fun(N) ->
        {ok, _} = net_kernel:start(node_name(numbered("client#", N)), #{hidden => true}),
        ring_cluster:configure(#{members => [node_name("a"), node_name("b")]})
    end,
    [{clients, costly, fun(Numbers) -> visit(Numbers, Client) end},
     {peers, costly, each(fun(N) -> come_and_go(numbered("peer#", N), Ring) end)}].

%% It stops as in a deploy, so the ring has to forget it without being told.
come_and_go(Name, #{flags := Flags, workers := Workers}) ->
    Peer = server_kit:c_node(Name, ["a"], [kept_cpp, brief_cpp], Flags, [{workers, Workers}]),
    eventually(fun() -> command(Name, "ready") end, {0, "ready\n"}),
    ring_cluster:signal(Peer, "TERM"),
    0 = ring_cluster:await_exit(Peer),
    ok = file:del_dir_r(ring_cluster:data_dir(Name)).

each(Action) -> fun(Numbers) -> lists:foreach(Action, Numbers) end.

pick(N, List) -> lists:nth(1 + abs(N) rem length(List), List).

member(N) -> pick(N, ["a", "b", "x"]).

kept(N) -> {pick(N, [kept, kept_cpp]), abs(N) rem ?CALLERS}.

numbered(Text, N) -> lists:append(string:replace(Text, "#", integer_to_list(N + (1 bsl 30)), all)).

call({Sup, _} = Id, Steps) -> supervisorring:call(Sup, Id, {run, Steps}, ?MS).

http_status(Port, Path) ->
    {ok, Socket} = gen_tcp:connect({127, 0, 0, 1}, Port, [{active, false}, {packet, http}]),
    ok = gen_tcp:send(Socket, ["GET ", Path, " HTTP/1.1\r\nHost: localhost\r\n\r\n"]),
    {ok, {http_response, _, Status, _}} = gen_tcp:recv(Socket, 0, ?MS),
    %% Connections in TIME_WAIT would use up the ports.
    ok = inet:setopts(Socket, [{linger, {true, 0}}]),
    ok = gen_tcp:close(Socket),
    Status.

%% ring_cluster would keep a log of each.
command(Name, Line) ->
    Args = string:lexemes(Line, " ") ++ ["--name", atom_to_list(node_name(Name)),
                                         "--cookie-file", ring_cluster:cookie_file()],
    output(open_port({spawn_executable, ring_cluster:executable()},
                     [{args, Args}, exit_status, stderr_to_stdout]), "").

output(Port, Text) ->
    receive
        {Port, {data, More}} -> output(Port, Text ++ More);
        {Port, {exit_status, Status}} -> {Status, Text}
    end.
