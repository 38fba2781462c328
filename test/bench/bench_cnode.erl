%% What a C node gains and costs. For bench.erl.
%%
%%   cnode  calls by id from a BEAM member to C++ children, beside a hand-written erl_interface
%%          node, a hand-written Port and a gen_server on another BEAM; the first call after a
%%          crash; lookups; and the start-up time and memory of a C node and of a BEAM
%%
%% BENCH_ROUNDS is as in bench_quorum.erl. BENCH_MS is the length of a turn, by default 500.
-module(bench_cnode).

-export([rows/0, init/1]).
-export([by_id/1, rate/3, supervise/3, start_c_node/2, start_c_node/3, start_children/4]).

-type call() :: fun((Id :: term(), Request :: term()) -> term()).

-define(CHILDREN, 16).
-define(TIMEOUT_MS, 60000).
-define(BY_HAND, 'by_hand@127.0.0.1').

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() -> [{"cnode", fun run/1}].

%% OTP's supervisor, for the memory of a child.
-spec init([]) -> {ok, {supervisor:sup_flags(), []}}.
init([]) -> {ok, {#{}, []}}.

run(Dir) ->
    Workers = {workers, [os:getenv("BENCH_ENGINE")]},
    {CallerPeer, Caller} = bench_member:start_member(Dir, peer:random_name("caller"), [Workers]),
    {OtherPeer, Other} = bench_member:start_member(Dir, peer:random_name("other"),
                                                   [{join, [Caller]}]),
    supervise([Caller], on_c_node, native),
    supervise([Caller], beside_beam, [Caller]),
    supervise([Caller, Other], on_other_beam, [Other]),
    CNode = start_c_node(Dir, Caller),
    bench:await(fun() -> owners(Caller, on_other_beam) =:= [Other] end),
    [start_children(Caller, Sup, Module, lists:seq(1, ?CHILDREN))
     || {Sup, Module} <- [{on_c_node, cpp_engine}, {beside_beam, cpp_engine},
                          {on_other_beam, bench_engine}]],

    calls(Dir, Caller, Other),
    crashes(Caller),
    lookups(Caller),
    child_memory(Caller, CNode),
    bench:kill(CNode),
    [peer:stop(Peer) || Peer <- [OtherPeer, CallerPeer]],
    start_up(Dir).

%% Calls

calls(Dir, Caller, Other) ->
    Program = os:getenv("BENCH_BY_HAND"),
    ByHand = spawn_program(Program, ["node", atom_to_list(Caller), cookie_file(Dir)]),
    bench:await(fun() -> lists:member(?BY_HAND, erpc:call(Caller, erlang, nodes, [hidden])) end),
    {ok, PortOwner} = erpc:call(Caller, bench_engine, start, [{port, Program}]),
    {ok, Server} = erpc:call(Other, bench_engine, start, [itself]),

    InCpp = [{"C node", by_id(on_c_node)}, {"erl_interface", by_address({engine, ?BY_HAND})},
             {"beside a BEAM", by_id(beside_beam)}, {"Port", by_address(PortOwner)}],
    All = InCpp ++ [{"another BEAM", by_address(Server)}],
    [check_replies(Caller, All, Kind) || Kind <- [binary, floats, maps]],

    compare("calls a second",
            Caller, All,
            [{"small, 1 caller", small, 1}, {"small, 16 callers", small, 16},
             {"1 MB binary", binary, 1}, {"100,000 floats", floats, 1}, {"1,000 maps", maps, 1}]),
    compare("calls a second",
            Caller, InCpp, [{"1 ms of computing, 8 callers", computing, 8}]),
    bench:kill(ByHand).

-spec by_id(atom()) -> call().
by_id(Sup) -> fun(Id, Request) -> supervisorring:call(Sup, Id, Request, ?TIMEOUT_MS) end.

by_address(To) -> fun(_Id, Request) -> gen_server:call(To, Request, ?TIMEOUT_MS) end.

request(small) -> {add, 1};
request(computing) -> {compute, 1000};
request(binary) -> {echo, binary:copy(<<7>>, 1 bsl 20)};
request(floats) -> {scale, [N / 3 || N <- lists:seq(1, 100000)]};
request(maps) ->
    {bump, [#{id => N, name => <<"item-", (integer_to_binary(N))/binary>>, price => N / 4}
            || N <- lists:seq(1, 1000)]}.

check_replies(Caller, Contenders, Kind) ->
    Replies = fun() -> lists:usort([Call(1, request(Kind)) || {_, Call} <- Contenders]) end,
    1 = erpc:call(Caller, fun() -> length(Replies()) end).

compare(Title, Node, Contenders, Loads) ->
    Measure = fun(Call) ->
        [erpc:call(Node, fun() -> rate(Call, Kind, Callers) end) || {_, Kind, Callers} <- Loads]
    end,
    bench_quorum:compare(Title, [Label || {Label, _, _} <- Loads], Contenders, Measure).

%% Each caller has a child of its own, where there are children.
-spec rate(call(), small | computing | binary | floats | maps, pos_integer()) -> float().
rate(Call, Kind, Callers) ->
    Self = self(),
    Ms = list_to_integer(os:getenv("BENCH_MS", "500")),
    Caller = fun(Id) ->
        Request = request(Kind),
        Call(Id, Request),
        Self ! {self(), ready},
        Until = receive {until, Time} -> Time end,
        Self ! {self(), repeat(fun() -> Call(Id, Request) end, Until, 0)}
    end,
    Pids = [spawn_link(fun() -> Caller(Id) end) || Id <- lists:seq(1, Callers)],
    [receive {Pid, ready} -> ok end || Pid <- Pids],

    Began = now_us(),
    [Pid ! {until, Began + 1000 * Ms} || Pid <- Pids],
    Count = lists:sum([receive {Pid, Calls} -> Calls end || Pid <- Pids]),
    Count * 1.0e6 / (now_us() - Began).

repeat(Fun, Until, Count) ->
    Fun(),
    case now_us() < Until of
        true -> repeat(Fun, Until, Count + 1);
        false -> Count + 1
    end.

%% Crashes and lookups

crashes(Caller) ->
    CrashAndCall = fun(Sup) ->
        {'EXIT', _} = (catch supervisorring:call(Sup, 1, crash)),
        {Us, 1} = timer:tc(supervisorring, call, [Sup, 1, {add, 1}]),
        Us
    end,
    Median = fun(Sup) ->
        bench:median([CrashAndCall(Sup) || _ <- lists:seq(1, bench:scaled(100))])
    end,
    bench_quorum:compare("a child has crashed", ["the next call, us"],
                         [{"C node", on_c_node}, {"beside a BEAM", beside_beam},
                          {"another BEAM", on_other_beam}],
                         fun(Sup) -> [erpc:call(Caller, fun() -> Median(Sup) end)] end).

lookups(Caller) ->
    Lookups = [{"whereis_name/1", fun(Id) -> supervisorring:whereis_name({on_other_beam, Id}) end},
               {"whereis/2", fun(Id) -> supervisorring:whereis(on_other_beam, Id) end}],
    compare("lookups a second of a child on another BEAM", Caller,
            [{Name, fun(Id, _Request) -> true = is_pid(Find(Id)) end} || {Name, Find} <- Lookups],
            [{"1 caller", small, 1}, {"16 callers", small, 16}]).

%% Memory and start-up

child_memory(Caller, {_Port, OsPid}) ->
    Count = bench:scaled(20000),
    Ids = lists:seq(?CHILDREN + 1, ?CHILDREN + Count),
    OnCNode = growth(OsPid, fun() -> start_children(Caller, on_c_node, cpp_engine, Ids) end),

    {Peer, Beam} = start_beam(),
    Supervise = fun() ->
        {ok, Sup} = supervisor:start_link(?MODULE, []),
        unlink(Sup),
        [{ok, _} = supervisor:start_child(Sup, spec(bench_engine, Id)) || Id <- Ids],
        garbage_collect(Sup)
    end,
    OnBeam = growth(os_pid(Beam), fun() -> erpc:call(Beam, Supervise) end),
    peer:stop(Peer),
    io:format("resident bytes for each of 20,000 children, in one round: ~b on the C node, "
              "~b under OTP's supervisor~n", [OnCNode div Count, OnBeam div Count]).

growth(OsPid, Fun) ->
    Before = resident_bytes(OsPid),
    Fun(),
    timer:sleep(bench:scaled(1500)),
    resident_bytes(OsPid) - Before.

%% Each C node joins a ring of its own, which would otherwise wait for the one that was killed.
start_up(Dir) ->
    OfCNode = fun() ->
        {Peer, Member} = bench_member:start_member(Dir, peer:random_name("member"), []),
        supervise([Member], on_c_node, native),
        {Us, {_Port, OsPid} = CNode} = timer:tc(fun() ->
            Program = start_c_node(Dir, Member),
            start_children(Member, on_c_node, cpp_engine, [1]),
            Program
        end),
        Bytes = resident_bytes(OsPid),
        bench:kill(CNode),
        peer:stop(Peer),
        [Us / 1000, Bytes / (1 bsl 20)]
    end,
    OfBeam = fun() ->
        {Us, {Peer, Beam}} = timer:tc(fun() ->
            {_, Node} = Started = start_beam(),
            {ok, _} = erpc:call(Node, bench_engine, start, [itself]),
            Started
        end),
        Bytes = resident_bytes(os_pid(Beam)),
        peer:stop(Peer),
        [Us / 1000, Bytes / (1 bsl 20)]
    end,
    bench_quorum:compare("a new node", ["ms until its first child runs", "resident MiB then"],
                         [{"C node", OfCNode}, {"plain BEAM", OfBeam}], fun(Run) -> Run() end).

resident_bytes(OsPid) ->
    {ok, Status} = file:read_file(filename:join(["/proc", integer_to_list(OsPid), "status"])),
    {match, [KiB]} = re:run(Status, "VmRSS:\\s+(\\d+)", [{capture, [1], list}]),
    1024 * list_to_integer(KiB).

%% Nodes and children

-spec supervise([node()], atom(), all | native | [node()]) -> [true].
supervise(Nodes, Sup, Members) ->
    Options = [{name, Sup}, {members, Members}, {max_restarts, 100000}],
    Start = fun() -> {ok, Pid} = supervisorring:start_link(Options), unlink(Pid) end,
    [erpc:call(Node, Start) || Node <- Nodes].

owners(Member, Sup) -> erpc:call(Member, supervisorring_ring, up, [Sup]).

start_c_node(Dir, Member) ->
    [{_, Own} | _] = bench_quorum:releases(),
    start_c_node(Dir, Member, Own).

-spec start_c_node(file:filename(), node(), #{program := string(), engine := string(), _ => _}) ->
          {port(), OsPid :: integer()}.
start_c_node(Dir, Member, #{program := Ringnode, engine := Engine}) ->
    Name = peer:random_name("cpp"),
    Node = Name ++ "@127.0.0.1",
    Program = spawn_program(
                Ringnode,
                ["run", "--name", Node, "--listen", "127.0.0.1", "--join", atom_to_list(Member),
                 "--cookie-file", cookie_file(Dir), "--data-dir", filename:join(Dir, Name),
                 "--supervisor", "on_c_node", "--workers", Engine]),
    bench:await(fun() -> owners(Member, on_c_node) =:= [list_to_atom(Node)] end),
    Program.

%% bench:main/0 kills the programs in the dictionary if a row fails.
spawn_program(Path, Arguments) ->
    Port = open_port({spawn_executable, Path}, [{args, Arguments}, stderr_to_stdout, exit_status]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    put(Path, {Port, OsPid}),
    {Port, OsPid}.

start_beam() -> bench_member:start_beam(#{name => peer:random_name("beam")}).

-spec start_children(node(), atom(), module(), [integer()]) -> ok.
start_children(Member, Sup, Module, Ids) ->
    Start = fun(Own) ->
        fun() -> [{ok, _} = supervisorring:start_child(Sup, spec(Module, Id)) || Id <- Own], ok end
    end,
    Shares = maps:values(maps:groups_from_list(fun(Id) -> Id rem 16 end, Ids)),
    Requests = [erpc:send_request(Member, Start(Own)) || Own <- Shares],
    lists:foreach(fun erpc:receive_response/1, Requests).

spec(Module, Id) -> #{id => Id, start => {Module, start_link, [Id]}}.

os_pid(Node) -> list_to_integer(erpc:call(Node, os, getpid, [])).

cookie_file(Dir) -> filename:join(Dir, "cookie").

now_us() -> erlang:monotonic_time(microsecond).
