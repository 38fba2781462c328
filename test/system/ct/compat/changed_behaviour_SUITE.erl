%% Results that could surprise a program, and the one warning that some of them get.
-module(changed_behaviour_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

all() ->
    [a_struct_gains_fields, a_struct_of_a_plain_child_gains_fields,
     a_keyed_retry_gets_its_failure, a_listener_keeps_its_process].

a_struct_gains_fields(_Config) ->
    [A] = dropin_kit:members(["a"]),
    Define = fun(More) ->
        dropin_kit:define(customer, "'__struct__'() -> #{'__struct__' => customer" ++ More ++ "}. "
                                    "init(_) -> {ok, []}. activate(_, State) -> {ok, State}. "
                                    "handle_call(_, _, Old) -> {reply, Old, ['__struct__'()]}.")
    end,
    in(A, fun() -> Define("") end),
    server_kit:supervise(A, [{name, customers}, {on_demand, customer}]),
    Visit = fun() ->
        [{supervisorring:call(customers, Id, go), supervisorring:terminate_child(customers, Id)}
         || Id <- [1, 2]]
    end,
    in(A, fun() -> Visit(), Visit() end),
    ?assertMatch([{[#{cents := 0}], ok}, _],
                 in(A, fun() -> Define(", cents => 0, visits => 7"), Visit() end)).

%% Ten of ten children crashed on the field that their checkpoints lacked.
a_struct_of_a_plain_child_gains_fields(_Config) ->
    [A] = dropin_kit:members(["a"]),
    Define = fun(More) ->
        dropin_kit:define(account, "'__struct__'() -> #{'__struct__' => account" ++ More ++ "}. "
                                   "start_link(Arg) -> gen_server:start_link(account, Arg, []). "
                                   "init(Arg) -> Saved = supervisorring:restored(Arg), "
                                   "ok = supervisorring:checkpoint(Saved), {ok, [Arg, Saved]}. "
                                   "handle_call(get, _, Both) -> {reply, Both, Both}.")
    end,
    server_kit:supervise(A, [{name, accounts}]),
    ?assertMatch([#{limit := 7}, #{limit := 7}], in(A, fun() ->
        Define(""),
        Spec = #{id => 1, start => {account, start_link, [#{'__struct__' => account}]}},
        {ok, _} = supervisorring:start_child(accounts, Spec),
        ok = supervisorring:terminate_child(accounts, 1),
        Define(", limit => 7"),
        {ok, _} = supervisorring:restart_child(accounts, 1),
        supervisorring:call(accounts, 1, get)
    end)).

a_keyed_retry_gets_its_failure(_Config) ->
    warns_once("a new attempt needs a new key", fun(Sup, Number) ->
        Other = {Sup, {other, Number}},
        Request = {run, [{call, Other, [{add, 1}]}, exit]},
        [?assertExit({{shutdown, asked}, _},
                     supervisorring:call(Sup, {Sup, Number}, Request, [{idempotency_key, key}]))
         || _ <- [first, retry]],
        ?assertEqual(1, supervisorring:call(Sup, Other, {run, []}))
    end).

%% Its tables and its dictionary went whenever it was idle.
a_listener_keeps_its_process(_Config) ->
    in(hd(dropin_kit:members(["a"])), fun() ->
        register(?MODULE, self()),
        Options = [{name, rooms}, {listeners, [?MODULE]}],
        {ok, Top} = 'Elixir.DistributedSupervisor':start_link(Options),
        unlink(Top),
        Start = fun(Id) ->
            {ok, _, _} = 'Elixir.DistributedSupervisor':start_child(rooms, {?MODULE, [{name, Id}]}),
            receive {last, Last} -> Last end
        end,
        ?assertEqual([undefined, 1, 2], lists:map(Start, [1, 2, 3]))
    end).

start_link([{name, Name}]) -> gen_event:start_link(Name).

on_process_start(rooms, Id, _Pid) -> ?MODULE ! {last, put(last, Id)}.

%% Two servers of a module and two of a C++ class meet the difference.
warns_once(Text, Meet) ->
    Workers = cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", []),
    [A] = dropin_kit:members(["a"], #{workers => [Workers]}),
    [begin
         server_kit:supervise(A, [{name, Module}, {on_demand, Module}]),
         in(A, fun() -> Meet(Module, 1), Meet(Module, 2) end),
         eventually(fun() -> length(dropin_kit:lines(A, Text)) end, Count)
     end || {Count, Module} <- [{1, scripted_server}, {2, scripted_worker}]].
