%% The external programs that guest_SUITE runs against a cluster: erl_call, a Jinterface node and
%% the scripts of releases. GUEST_PINGS=100 pings the rebar3 release more often.
-module(guest_tools).

-export([build/1, supervise/0, erl_call/1, jinterface/1, rebar3_release/1, mix_release/1]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(MS, 30000).

-type answers() :: [{Question :: term(), Answer :: term()}] | {skip, string()}.

%% Building

-spec build(DataDir :: file:filename()) -> #{atom() => term()}.
build(DataDir) ->
    {Root, Elixir} = installation(os:getenv("PEER_OTP", "")),
    [ErlCall] = filelib:wildcard(Root ++ "/erts-*/bin/erl_call"),
    Path = lists:concat(["PATH=", Root, "/bin:", Elixir, "/bin:", os:getenv("PATH")]),
    #{erl_call => ErlCall, class_path => build_java(DataDir),
      elixir_ebin => Elixir ++ "/lib/elixir/ebin",
      rebar3 => [Path, build_rebar3(Root)], mix => [Path, build_mix(Path)]}.

%% Returns the root directories of OTP and Elixir.
installation("") ->
    {code:root_dir(), hd(legacy_project:elixir_ebins()) ++ "/../../.."};
installation(Release) ->
    Newer = ring_cluster:root() ++ "/_build/otp/",
    case filelib:is_dir(Newer ++ "elixir") of
        true -> {Newer ++ Release ++ "/lib/erlang", Newer ++ "elixir/lib/elixir"};
        false -> ct:fail("The newer Elixir is missing; `make newer-otp` installs it.")
    end.

build_java(DataDir) ->
    Why = "Jinterface or a JDK is missing; `make test-tools` installs them.",
    Jars = filelib:wildcard(code:lib_dir() ++ "/jinterface-*/priv/OtpErlang.jar"),
    case {Jars, os:find_executable("javac"), os:getenv("REQUIRE_TEST_TOOLS")} of
        {[Jar | _], [_ | _] = Javac, _} ->
            Source = filename:join(DataDir, "Service.java"),
            {0, _} = run([Javac, "-cp", Jar, "-d", ring_cluster:dir(), Source]),
            Jar ++ ":" ++ ring_cluster:dir();
        {_, _, false} -> {skip, Why};
        _ -> ct:fail(Why)
    end.

%% rebar3 itself runs on the default OTP, since a newer one may not load it.
build_rebar3(Root) ->
    ["erts-" ++ Erts] = filelib:wildcard("erts-*", Root),
    %% A search through the sources of OTP would take rebar3 ten seconds.
    Libs = project("libs", []),
    Needed = filelib:wildcard("{kernel,stdlib,crypto}-*/{ebin,priv}", Root ++ "/lib"),
    {0, _} = run(["-C", Root ++ "/lib", "cp", "-r", "--parents", "-t", Libs | Needed]),
    Relx = [{release, {shop, "1"}, {erts, Erts}, [crypto]}, {dev_mode, true},
            {include_erts, false}, {system_libs, Libs}, {vm_args, "vm.args"},
            {check_for_undefined_functions, false}, {src_tests, false}],
    Dir = project("rebar3", [{"rebar.config", io_lib:format("~tp.", [{relx, Relx}])},
                             {"vm.args", ["-name shop@127.0.0.1\n-setcookie ", cookie(), "\n"]}]),
    {0, _} = run(["-C", Dir, "rebar3", "release"]),
    Dir ++ "/_build/default/rel/shop/bin/shop".

build_mix(Path) ->
    Project = ["defmodule Shop do\n use Mix.Project\n"
               "def application, do: [extra_applications: [:crypto]]\n"
               "def project, do: [app: :shop, version: \"1.0.0\", consolidate_protocols: false, "
               "releases: [shop: [strip_beams: false, include_erts: false]]]\nend"],
    Dir = project("mix", [{"mix.exs", Project}]),
    {0, _} = run(["-C", Dir, Path, "MIX_ENV=prod", "mix", "release"]),
    Dir ++ "/_build/prod/rel/shop/bin/shop".

project(Name, Files) ->
    Dir = filename:join(ring_cluster:dir(), Name),
    ok = filelib:ensure_path(Dir),
    [ok = file:write_file(filename:join(Dir, File), Text) || {File, Text} <- Files],
    Dir.

%% Asking

-spec erl_call(guest_questions:cluster()) -> answers().
erl_call(#{erl_call := Program} = Cluster) ->
    Ask = fun(Node, Flags) ->
        Target = ["-name", atom_to_list(Node), "-c", cookie(), "-timeout", "30"],
        case run([Program | Target] ++ Flags ++ ["-a", "erlang node"]) of
            {0, Text} -> Text;
            _ -> failed
        end
    end,
    [{{How, Name}, lists:usort([Ask(Node, Flags(integer_to_list(N))) || N <- lists:seq(1, 5)])}
     || Name <- [a, x], #{node := Node} <- [maps:get(Name, Cluster)],
        {How, Flags} <- [{given_name, fun(N) -> ["-h", "client" ++ N] end},
                         {dynamic_name, fun(_) -> ["-R"] end}]].

%% The first call waits for the connection.
-spec jinterface(guest_questions:cluster()) -> answers().
jinterface(#{class_path := {skip, _} = Skip}) ->
    Skip;
jinterface(#{class_path := ClassPath, a := A} = Cluster) ->
    Java = node_name("java"),
    Program = start(["java", "-cp", ClassPath, "Service", atom_to_list(Java), cookie()]),
    eventually(fun() -> binary:match(ring_cluster:log(Program), <<"ready">>) =/= nomatch end),
    in(A, fun() ->
        Child = guest_questions:child(Cluster),
        Ask = fun(Request) -> gen_server:call(Child, Request, ?MS) end,
        Pid = Ask({call, {service, Java}, pid}),
        [{by_name, node(Pid)}, {by_pid, Ask({call, Pid, pid}) =:= Pid},
         {erpc, Ask({apply, Java, erlang, node})}
         | [{{visit, Node}, gen_server:call(Pid, Node, ?MS)} || Node <- [node(), node(Child)]]]
    end).

-spec rebar3_release(guest_questions:cluster()) -> answers().
rebar3_release(#{rebar3 := Script} = Cluster) ->
    Pings = lists:duplicate(list_to_integer(os:getenv("GUEST_PINGS", "2")), ["ping"]),
    release(Script, "foreground", node_name("shop"),
            Pings ++ [["rpc", "erlang", "node"], ["eval", "1 + 2."]], Cluster).

-spec mix_release(guest_questions:cluster()) -> answers().
mix_release(#{mix := Script} = Cluster) ->
    Env = ["RELEASE_DISTRIBUTION=name", "RELEASE_NODE=mix@127.0.0.1", "RELEASE_MODE=interactive",
           "RELEASE_COOKIE=" ++ cookie()],
    release(Env ++ Script, "start", node_name("mix"),
            [["rpc", "IO.puts(node())"], ["eval", "IO.puts(1 + 2)"]], Cluster).

%% The release connects to the cluster, and becomes a member if that has a ring.
release(Script, Start, Node, Commands, #{a := A, kind := Kind}) ->
    Program = start(["CODE_LOADING_MODE=interactive" | Script] ++ [Start]),
    eventually(A, fun() -> rpc:call(Node, init, get_status, []) end, {started, started}),
    ok = in(A, fun() -> erpc:call(Node, global, sync, [], ?MS) end),
    [join(Node, A) || Kind =/= plain],
    OsPid = list_to_binary(in(A, fun() -> erpc:call(Node, os, getpid, []) end)),
    Answers = [begin
                   {0, Text} = run(Script ++ Command),
                   {Command, binary:replace(Text, OsPid, <<"PID">>)}
               end || Command <- Commands ++ [["pid"], ["stop"]]],
    Status = ring_cluster:await_exit(Program),
    eventually(A, fun() -> lists:member(Node, nodes()) end, false),
    [{exit_status, Status} | Answers].

join(Node, Member) ->
    Env = [{join, connected}, {partitions, quorum}, {cluster_size, 3},
           {program, ring_cluster:executable()},
           {data_dir, ring_cluster:data_dir(atom_to_list(Node))}],
    in(Member, fun() ->
        Files = [code:which(supervisorring), code:which(?MODULE),
                 code:where_is_file("supervisorring.app")],
        ok = erpc:call(Node, code, add_paths, [lists:map(fun filename:dirname/1, Files)]),
        ok = erpc:call(Node, application, set_env, [[{supervisorring, Env}]]),
        {ok, _} = erpc:call(Node, application, ensure_all_started, [supervisorring, permanent]),
        true = erpc:call(Node, ?MODULE, supervise, []),
        eventually(fun() -> lists:member(Node, ring_view:up(node_name("x"))) end)
    end).

%% Starts the supervisor, which makes the calling node a member.
-spec supervise() -> true.
supervise() ->
    {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, guests}, {members, [node_name("x")]}]),
    unlink(Pid).

%% Takes the arguments of env(1).
start(Words) -> ring_cluster:run("tool", os:find_executable("env"), Words).

run(Words) ->
    Program = start(Words),
    Status = ring_cluster:await_exit(Program),
    {Status, ring_cluster:log(Program)}.

cookie() ->
    {ok, Cookie} = file:read_file(ring_cluster:cookie_file()),
    binary_to_list(Cookie).
