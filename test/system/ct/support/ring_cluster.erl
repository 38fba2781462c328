%% Starts and stops what the suites run against: an epmd of their own, real programs
%% (ringnode), legacy members and BEAM nodes, all on 127.0.0.1.
%%
%% One process, registered as ring_cluster, owns every operating system process and every
%% peer that was started, so that stop/0 leaves none behind. The node that runs the suites
%% is not distributed; what has to happen on a distributed node is done by in/2.
-module(ring_cluster).
-behaviour(gen_server).

-export([start/1, stop/0, mark/0, stop_since/1]).
-export([start_epmd/0, stop_epmd/0, epmd_names/0, epmd_port/0]).
-export([start_ringnode/1, start_ringnode/2, run_ringnode/2, run/3, run_args/1,
         kill/1, kill_together/1, kill_command/1, freeze/1,
         signal/2, exit_status/1, await_exit/1, log/1, command/1, command/2, status/1]).
-export([start_unnamed/1]).
-export([start_beam/1, start_beam/2, start_legacy/1, start_legacy/2, start_legacy/3, start_dropin/2,
         start_dropin/3,
         start_application/2, start_client/2, start_client/3, configure/1, stop_beam/1,
         in/2, in/3]).
-export([program_pid/0, is_ready/0, legacy_modules/1, outcome/1]).
-export([root/0, dir/0, executable/0, node_name/1, cookie_file/0, data_dir/1,
         children_file/0, erl/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-import(eventually, [eventually/1, eventually/2]).

-define(HOST, "127.0.0.1").
-define(COOKIE, "ring_cluster_cookie").
-define(IN_TIMEOUT_MS, 240000).

-type program() :: #{name := string(), node := node(), os_pid := pos_integer(),
                     port := port(), log := file:filename()}.
-type beam() :: #{peer := pid(), node := node()}.
%% Where a member runs that does not run on loopback: its host, and the command that enters the
%% place (netns.erl).
-type site() :: #{host := string(), enter := [string()]}.
-type name() :: string() | {string(), site() | #{otp := string() | default}}.
-type config() :: [{atom(), term()}].
-type mark() :: {[program()], [Peer :: pid()], [file:filename()]}.
-export_type([program/0, beam/0, site/0]).

%% Dir holds the cookie file, the logs and the data directories. It may be that of an earlier suite:
%% what that started ends, and what it kept goes.
-spec start(file:filename()) -> ok.
start(Dir) ->
    ok = stop(),
    {ok, _} = gen_server:start({local, ?MODULE}, ?MODULE, Dir, []),
    [file:del_dir_r(File) || File <- kept()],
    ok = start_epmd().

-spec stop() -> ok.
stop() ->
    whereis(?MODULE) =:= undefined orelse gen_server:stop(?MODULE, normal, 60000),
    ok.

%% What has been started and kept up to now. stop_since/1 ends what was started later, and deletes
%% what it has kept.
-spec mark() -> mark().
mark() ->
    {call(programs), call(peers), kept()}.

-spec stop_since(mark()) -> ok.
stop_since({Programs, Peers, Kept}) ->
    [kill(Program) || #{name := Name} = Program <- call(programs) -- Programs, Name =/= "epmd"],
    [catch peer:stop(Peer) || Peer <- call(peers) -- Peers],
    [begin await_unlocked(File), file:del_dir_r(File) end || File <- kept() -- Kept],
    ok.

%% A port program outlives its BEAM for a moment, and would create its deleted directory again. The
%% next mark would include that directory, so that one case would find the children of another.
await_unlocked(Dir) ->
    Lock = filename:join(Dir, "lock"),
    filelib:is_regular(Lock) andalso os:cmd("flock --wait 5 '" ++ Lock ++ "' true").

%% Data directories, and the file of the children that were added.
kept() ->
    filelib:wildcard(data_dir("*")) ++ filelib:wildcard(children_file()).

-spec start_epmd() -> ok.
start_epmd() ->
    Port = integer_to_list(epmd_port()),
    _ = call({start, "epmd", os:find_executable("epmd"), ["-address", ?HOST, "-port", Port]}),
    eventually(fun() -> is_list(epmd_names()) end).

-spec stop_epmd() -> ok.
stop_epmd() ->
    [Epmd | _] = [Program || #{name := "epmd"} = Program <- call(programs)],
    kill(Epmd).

-spec epmd_port() -> inet:port_number().
epmd_port() ->
    list_to_integer(os:getenv("ERL_EPMD_PORT")).

%% The names registered in epmd (NAMES_REQ), without their hosts.
-spec epmd_names() -> [string()] | {error, term()}.
epmd_names() ->
    case gen_tcp:connect(?HOST, epmd_port(), [binary, {active, false}], 1000) of
        {ok, Socket} ->
            ok = gen_tcp:send(Socket, <<1:16, $n>>),
            Answer = receive_all(Socket, <<>>),
            <<_Port:32, Lines/binary>> = Answer,
            [lists:nth(2, string:lexemes(Line, " "))
             || Line <- string:lexemes(binary_to_list(Lines), "\n")];
        {error, _} = Error ->
            Error
    end.

receive_all(Socket, Bytes) ->
    case gen_tcp:recv(Socket, 0, 2000) of
        {ok, More} -> receive_all(Socket, <<Bytes/binary, More/binary>>);
        {error, closed} -> Bytes
    end.

-spec start_ringnode(string()) -> program().
start_ringnode(Name) ->
    start_ringnode(Name, []).

%% Runs `ringnode run` with run_args/1 and Args; waits until its name stands in epmd.
-spec start_ringnode(string(), [string()]) -> program().
start_ringnode(Name, Args) ->
    Program = run_ringnode(Name, run_args(Name) ++ Args),
    eventually(fun() -> lists:member(Name, epmd_names()) orelse not_running(Program) end),
    Program.

%% The arguments that every program of a suite is run with.
-spec run_args(string()) -> [string()].
run_args(Name) ->
    ["run", "--name", atom_to_list(node_name(Name)), "--cookie-file", cookie_file(),
     "--data-dir", data_dir(Name), "--listen", ?HOST, "--workers", workers()].

%% Runs the program with exactly these arguments. Name names its log.
-spec run_ringnode(string(), [string()]) -> program().
run_ringnode(Name, Args) ->
    run(Name, executable(), Args).

%% The same with any program.
-spec run(string(), file:filename(), [string()]) -> program().
run(Name, Executable, Args) ->
    call({start, Name, Executable, Args}).

%% The directory of the suite's files.
-spec dir() -> file:filename().
dir() ->
    call(dir).

%% RINGNODE: another one than the application ships.
-spec executable() -> file:filename().
executable() ->
    os:getenv("RINGNODE", filename:join([root(), "priv", "ringnode"])).

%% Sends SIGSTOP to these processes, and waits until all their threads have stopped. On a busy
%% machine, some run on for a moment.
-spec freeze(OsPids :: string()) -> ok.
freeze(OsPids) ->
    "" = os:cmd("kill -STOP " ++ OsPids),
    States = fun() -> os:cmd("ps -L -o state= -p '" ++ OsPids ++ "' | sort -u") end,
    eventually(States, "T\n"),
    ok.

%% SIGKILL, and waits for the end. Nothing for a program that has ended.
-spec kill(program()) -> ok.
kill(#{port := Port, os_pid := OsPid} = Program) ->
    case call({exit_status, Port}) of
        running ->
            %% It may have ended since.
            _ = os:cmd("kill -KILL " ++ integer_to_list(OsPid)),
            _ = await_exit(Program),
            ok;
        _Ended ->
            ok
    end.

%% Kills these members and their programs as a power failure would. A program ends with its BEAM,
%% and a BEAM restarts its program, so all are frozen first and the programs are killed first.
-spec kill_together([beam()]) -> ok.
kill_together(Members) ->
    "" = os:cmd(kill_command(Members)),
    ok.

%% Returns the shell command that does so, for a case that runs on another member.
-spec kill_command([beam()]) -> string().
kill_command(Members) ->
    OsPids = string:join([in(Member, Pid) || Pid <- [fun program_pid/0, fun os:getpid/0],
                                             Member <- Members], " "),
    "kill -STOP " ++ OsPids ++ "; kill -KILL " ++ OsPids.

-spec signal(program(), Signal :: string()) -> ok.
signal(#{os_pid := OsPid}, Signal) ->
    "" = os:cmd("kill -" ++ Signal ++ " " ++ integer_to_list(OsPid)),
    ok.

%% 128 and the signal's number for a program that was killed.
-spec exit_status(program()) -> running | non_neg_integer().
exit_status(#{port := Port}) ->
    call({exit_status, Port}).

-spec await_exit(program()) -> non_neg_integer().
await_exit(Program) ->
    eventually(fun() -> is_integer(exit_status(Program)) end),
    Status = exit_status(Program),
    ct:log("~p ended with ~p", [maps:get(name, Program), Status]),
    Status.

%% What the program has printed.
-spec log(program()) -> binary().
log(#{log := File}) ->
    {ok, Text} = file:read_file(File),
    Text.

%% Runs the program to its end: its exit status, and what it printed.
-spec command([string()]) -> {non_neg_integer(), binary()}.
command(Args) ->
    Program = run_ringnode("command", Args),
    Status = await_exit(Program),
    {Status, log(Program)}.

%% The same with a command that asks that node.
-spec command(node(), [string()]) -> {non_neg_integer(), binary()}.
command(Node, [Command | Args]) ->
    command([Command, "--name", atom_to_list(Node), "--cookie-file", cookie_file() | Args]).

%% What `ringnode status` prints about a node.
-spec status(node()) -> string().
status(Node) ->
    {0, Text} = command(Node, ["status"]),
    binary_to_list(Text).

-spec start_beam(string()) -> beam().
start_beam(Name) ->
    start_beam(Name, []).

%% A BEAM node that has the suites' and the application's modules.
-spec start_beam(name(), [string()]) -> beam().
start_beam(Name, Args) ->
    start_peer(Name, [test_ebin(), shim_ebin()], Args).

%% The same without a name, for a node that starts its distribution itself.
-spec start_unnamed([string()]) -> beam().
start_unnamed(Args) ->
    {ok, Peer, Node} =
        peer:start(#{connection => standard_io, wait_boot => 120000,
                     args => ["-setcookie", ?COOKIE, "-pa", test_ebin(), shim_ebin() | Args]}),
    call({peer, Peer}),
    #{peer => Peer, node => Node}.

start_peer({Name, #{host := Host, enter := [Enter | Into]}}, Dirs, Args) ->
    start_peer(Name, #{host => Host, exec => {os:find_executable(Enter), Into ++ ["erl"]}},
               Dirs, Args);
start_peer({Name, #{otp := default}}, Dirs, Args) ->
    start_peer(Name, #{host => ?HOST}, Dirs, Args);
start_peer({Name, #{otp := Release}}, Dirs, Args) ->
    Recompiled = filename:join([root(), "_build", "otp", Release, "ebin"]),
    start_peer(Name, #{host => ?HOST, exec => erl(Release)}, Dirs ++ [Recompiled], Args);
start_peer(Name, Dirs, Args) ->
    Release = case os:getenv("PEER_OTP", "") of "" -> default; Named -> Named end,
    start_peer({Name, #{otp => Release}}, Dirs, Args).

start_peer(Name, Where, Dirs, Args) ->
    Paths = lists:append([["-pa", Dir] || Dir <- Dirs]),
    Cookie = case lists:member("-setcookie", Args) of
                 true -> [];
                 false -> ["-setcookie", ?COOKIE]
             end,
    {ok, Peer, Node} =
        peer:start(Where#{name => list_to_atom(Name), longnames => true,
                          connection => standard_io, wait_boot => 120000,
                          args => Cookie ++ Paths ++ Args}),
    call({peer, Peer}),
    Log = filename:join(dir(),
                        lists:concat([Name, "_", erlang:unique_integer([positive]), ".log"])),
    ok = peer:call(Peer, node_log, start, [Log], ?IN_TIMEOUT_MS),
    #{peer => Peer, node => Node}.

-spec start_legacy(string()) -> beam().
start_legacy(Name) ->
    start_legacy(Name, []).

%% A legacy member, alone in its ring, with the given nodes added to it. It has its own module
%% supervisorring, so it does not get the application's.
-spec start_legacy(name(), Others :: [node()]) -> beam().
start_legacy(Name, Others) ->
    start_legacy(Name, Others, []).

-spec start_legacy(name(), Others :: [node()], Args :: [string()]) -> beam().
start_legacy(Name, Others, Args) ->
    {Application, Ebins} = legacy_project:application(),
    Dirs = [test_ebin(), legacy_project:ebin() | legacy_project:elixir_ebins()] ++ Ebins,
    #{node := Node} = Beam = start_peer(Name, Dirs, Args),
    DataDir = data_dir(short(Node)),
    Children = children_file(),
    ok = filelib:ensure_path(DataDir),
    {ok, _} = in(Beam, fun() ->
                           %% of the original, which has a data_dir of its own
                           _ = application:load(nano_ring),
                           ok = application:set_env(nano_ring, data_dir, list_to_binary(DataDir)),
                           ok = application:load(legacy),
                           ok = application:set_env(legacy, children_file, Children),
                           application:ensure_all_started(Application)
                       end),
    [ok = in(Beam, fun() -> 'Elixir.NanoRing':add_node(Other) end) || Other <- Others],
    Beam.

%% A BEAM node with Elixir and with the application, whose program is in priv. Env: of the
%% application; the data directory is that of a legacy member of this name.
-spec start_dropin(string(), #{atom() => term()}) -> beam().
start_dropin(Name, Env) ->
    start_dropin(Name, Env, []).

-spec start_dropin(name(), #{atom() => term()}, Args :: [string()]) -> beam().
start_dropin(Name, Env, Args) ->
    Beam = start_peer(Name, [test_ebin(), shim_ebin() | legacy_project:elixir_ebins()], Args),
    in(Beam, fun log_lines:start/0),
    {ok, _} = start_application(Beam, maps:merge(#{program => executable()}, Env)),
    Beam.

%% Starts the application with that environment.
-spec start_application(beam(), #{atom() => term()}) -> {ok, [atom()]} | {error, term()}.
start_application(#{node := Node} = Beam, Env) ->
    Full = maps:merge(#{data_dir => data_dir(short(Node))}, Env),
    in(Beam, fun() -> configure(Full), application:ensure_all_started(supervisorring) end).

%% A BEAM node that is a client of these members.
-spec start_client(string(), Members :: [node()]) -> beam().
start_client(Name, Members) -> start_client(Name, Members, []).

-spec start_client(string(), [node()], Args :: [string()]) -> beam().
start_client(Name, Members, Args) ->
    Beam = start_beam(Name, Args),
    in(Beam, fun() ->
        configure(#{members => Members}),
        {ok, _} = application:ensure_all_started(supervisorring)
    end),
    Beam.

%% On a node: sets the application's environment.
-spec configure(#{atom() => term()}) -> ok.
configure(Env) ->
    _ = application:load(supervisorring),
    application:set_env([{supervisorring, maps:to_list(Env)}]).

%% Makes modules of the legacy member's project known on a node that runs the application,
%% and with them its handler's file.
-spec legacy_modules(beam()) -> ok.
legacy_modules(Beam) ->
    Ebin = legacy_project:ebin(),
    Children = children_file(),
    in(Beam, fun() ->
                 [{module, Module} = code:load_abs(filename:join(Ebin, Module))
                  || Module <- ['Elixir.MixedSup', 'Elixir.Counter']],
                 application:set_env(legacy, children_file, Children)
             end).

%% On a node with the application: its program's operating system pid.
-spec program_pid() -> string().
program_pid() ->
    #{os_pid := OsPid} = supervisorring_port:program(),
    integer_to_list(OsPid).

%% On a node with the application: whether its program does its work.
-spec is_ready() -> boolean().
is_ready() ->
    maps:get(ready, supervisorring_port:program()).

-spec stop_beam(beam()) -> ok.
stop_beam(#{peer := Peer}) ->
    catch peer:stop(Peer),
    ok.

%% Runs Fun on the BEAM node, or on that of a case or suite (`beam' of its configuration).
-spec in(beam() | config(), fun(() -> Result)) -> Result.
in(Where, Fun) ->
    in(Where, Fun, ?IN_TIMEOUT_MS).

-spec in(beam() | config(), fun(() -> Result), timeout()) -> Result.
in(Config, Fun, TimeoutMs) when is_list(Config) ->
    in(proplists:get_value(beam, Config), Fun, TimeoutMs);
in(#{peer := Peer}, Fun, TimeoutMs) ->
    case peer:call(Peer, ?MODULE, outcome, [Fun], TimeoutMs) of
        {ok, Result} -> Result;
        {Class, Reason, Stack} -> raise(Class, Reason, Stack)
    end.

%% For in/3: peer:call/5 takes what a fun raises with arguments in its stack for a result.
-spec outcome(fun(() -> term())) -> {ok, term()} | {error | exit | throw, term(), list()}.
outcome(Fun) ->
    try {ok, Fun()}
    catch Class:Reason:Stack -> {Class, Reason, Stack}
    end.

%% The failure has the lines on the node, and then those of the caller.
raise(Class, Reason, Stack) ->
    {current_stacktrace, Own} = process_info(self(), current_stacktrace),
    erlang:raise(Class, Reason, [Frame || {Module, _, _, _} = Frame <- Stack ++ Own,
                                          Module =/= ?MODULE, Module =/= peer]).

short(Node) ->
    hd(string:lexemes(atom_to_list(Node), "@")).

-spec node_name(string()) -> node().
node_name(Name) ->
    list_to_atom(Name ++ "@" ++ ?HOST).

-spec cookie_file() -> file:filename().
cookie_file() ->
    filename:join(call(dir), "cookie").

-spec data_dir(string()) -> file:filename().
data_dir(Name) ->
    filename:join(call(dir), "data_" ++ Name).

%% Where legacy members keep the children that were added: one file for all of them.
-spec children_file() -> file:filename().
children_file() ->
    filename:join(call(dir), "legacy_children").

%% The repository: the folder above this module that has a rebar.config.
-spec root() -> file:filename().
root() ->
    root(test_ebin()).

root(Dir) ->
    case filelib:is_regular(filename:join(Dir, "rebar.config")) of
        true -> Dir;
        false when Dir =/= "/" -> root(filename:dirname(Dir))
    end.

%% Where `make newer-otp' installs that release.
-spec erl(Release :: string()) -> file:filename().
erl(Release) ->
    filename:join([root(), "_build", "otp", Release, "bin", "erl"]).

workers() ->
    filename:join([root(), "priv", "libcounter.so"]).

test_ebin() ->
    filename:dirname(code:which(?MODULE)).

shim_ebin() ->
    filename:dirname(code:which(supervisorring)).

not_running(#{port := Port} = Program) ->
    is_integer(call({exit_status, Port})) andalso error({ended_at_start, log(Program)}).

call(Request) ->
    gen_server:call(?MODULE, Request, 30000).

%% The owner of the processes.

init(Dir) ->
    process_flag(trap_exit, true),
    Cookie = filename:join(Dir, "cookie"),
    ok = filelib:ensure_dir(Cookie),
    ok = file:write_file(Cookie, ?COOKIE),
    ok = file:change_mode(Cookie, 8#600),
    os:putenv("ERL_EPMD_PORT", integer_to_list(free_port:reserve())),
    os:putenv("XDG_STATE_HOME", filename:join(Dir, "state")),
    {ok, #{dir => Dir, programs => [], ended => #{}, peers => []}}.

handle_call(dir, _From, #{dir := Dir} = State) ->
    {reply, Dir, State};
handle_call({start, Name, Executable, Args}, _From, State) ->
    {Program, State1} = start_program(Name, Executable, Args, State),
    {reply, Program, State1};
handle_call(programs, _From, #{programs := Programs} = State) ->
    {reply, Programs, State};
handle_call(peers, _From, #{peers := Peers} = State) ->
    {reply, Peers, State};
handle_call({exit_status, Port}, _From, #{ended := Ended} = State) ->
    {reply, maps:get(Port, Ended, running), State};
handle_call({peer, Peer}, _From, #{peers := Peers} = State) ->
    {reply, ok, State#{peers := [Peer | Peers]}}.

handle_cast(_Message, State) ->
    {noreply, State}.

handle_info({Port, {data, Text}}, #{programs := Programs} = State) ->
    [#{log := Log}] = [Program || #{port := Of} = Program <- Programs, Of =:= Port],
    ok = file:write_file(Log, Text, [append]),
    {noreply, State};
handle_info({Port, {exit_status, Status}}, #{ended := Ended} = State) ->
    {noreply, State#{ended := Ended#{Port => Status}}};
handle_info({'EXIT', _Port, _Reason}, State) ->
    {noreply, State}.

terminate(_Reason, #{programs := Programs, ended := Ended, peers := Peers}) ->
    [catch peer:stop(Peer) || Peer <- Peers],
    [signal(Program, "KILL") || #{port := Port} = Program <- Programs,
                                not is_map_key(Port, Ended)],
    ok.

%% Where there is a setpriv the program ends with this VM, however that ends.
start_program(Name, Executable, Args, #{dir := Dir, programs := Programs} = State) ->
    {Command, CommandArgs} =
        case os:find_executable("setpriv") of
            false -> {Executable, Args};
            Setpriv -> {Setpriv, ["--pdeathsig", "KILL", Executable | Args]}
        end,
    Port = open_port({spawn_executable, Command},
                     [{args, CommandArgs}, binary, exit_status, stderr_to_stdout]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    Log = filename:join(Dir, lists:concat([Name, "_", OsPid, ".log"])),
    ok = file:write_file(Log, []),
    Program = #{name => Name, node => node_name(Name), os_pid => OsPid, port => Port, log => Log},
    {Program, State#{programs := [Program | Programs]}}.
