%% OTP's observer and Phoenix LiveDashboard against a program: all that they ask has an answer.
-module(observed_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

%% The program of the suite, the only member of its ring.
-define(NODE, 'cpp1@127.0.0.1').

all() ->
    [observer_chooses_a_program, live_dashboard_chooses_a_program].

%% The program's allocator overwrites what is freed, so that a use after free shows.
init_per_suite(Config) ->
    os:putenv("GLIBC_TUNABLES", "glibc.malloc.perturb=165:glibc.malloc.tcache_count=0"),
    otp_kit:init_per_suite(Config).

end_per_suite(Config) -> otp_kit:end_per_suite(Config).
init_per_testcase(Case, Config) -> otp_kit:init_per_testcase(Case, Config).

%% What observer (OTP 25 to 29) asks when somebody chooses the node there, opens every tab, and the
%% window of a process. A question that fails there closes observer or disconnects the nodes.
observer_chooses_a_program(Config) ->
    in(Config, fun() ->
        Info = rpc:call(?NODE, observer_backend, sys_info, []),
        [?assert(is_integer(proplists:get_value(Key, Info)), Key)
         || Key <- [uptime, total, processes, process_count, process_limit]],
        ?assertMatch([{_, false}], proplists:get_value(alloc_info, Info)),
        true = rpc:call(?NODE, erlang, function_exported, [observer_backend, procs_info, 1]),
        process_flag(trap_exit, true),
        Backend = spawn_link(?NODE, observer_backend, procs_info, [self()]),
        Rows = receive {procs_info, Backend, All} -> All after 60000 -> nothing end,
        ?assertEqual(normal, receive {'EXIT', Backend, Why} -> Why after 60000 -> nothing end),
        ?assert(lists:member('Elixir.NanoRing', [element(5, Row) || Row <- Rows])),
        Charts = spawn_link(?NODE, observer_backend, fetch_stats, [self(), 1000]),
        ?assertEqual(normal, receive {'EXIT', Charts, End} -> End after 60000 -> nothing end),
        {ok, Applications} = appmon_info:start_link(?NODE, self(), []),
        appmon_info:app_ctrl(Applications, ?NODE, true, []),
        ?assertEqual([], rpc:call(?NODE, observer_backend, get_table_list, [ets, []])),
        ?assertEqual([], rpc:block_call(?NODE, application, which_applications, [])),
        ?assertEqual([], rpc:call(?NODE, code, all_loaded, [])),

        Ring = rpc:call(?NODE, erlang, whereis, ['Elixir.NanoRing']),
        ?assertEqual(undefined, rpc:call(?NODE, erlang, process_info, [Backend, links])),
        [?assertMatch({Item, _}, rpc:call(?NODE, erlang, process_info, [Ring, Item]))
         || Item <- [registered_name, messages, dictionary, current_stacktrace]],
        ?assertMatch([_, _, {heap_size, undefined}, _],
                     rpc:call(?NODE, erlang, process_info,
                              [Ring, [binary, garbage_collection, heap_size, monitors]])),
        ?assertEqual(8, rpc:call(?NODE, erlang, system_info, [wordsize])),
        ?assertEqual(undefined, rpc:call(?NODE, proc_lib, get_label, [Ring])),
        ?assertEqual({proc_lib, init_p, 5},
                     rpc:call(?NODE, proc_lib, translate_initial_call, [Ring]))
    end).

%% The same for Phoenix LiveDashboard 0.8. A question that fails there ends the page.
live_dashboard_chooses_a_program(Config) ->
    in(Config, fun() ->
        Module = 'Elixir.Phoenix.LiveDashboard.SystemInfo',
        Ask = fun(Function, Arguments) -> erpc:call(?NODE, Module, Function, Arguments) end,
        ?assertEqual(false, erpc:call(?NODE, code, is_loaded, [Module])),
        ?assertEqual({module, Module},
                     erpc:call(?NODE, code, load_binary, [Module, "system_info.beam", <<>>])),
        ?assertMatch({error, _}, erpc:call(?NODE, code, load_binary, [other, "o.beam", <<>>])),
        %% Else the menu has pages that need a process of the dashboard on the node.
        ?assertMatch(#{'dashboard_running?' := false, applications := []},
                     Ask(capabilities_callback, [[{application, os_mon}]])),
        #{system_usage := #{uptime := _, memory := #{total := Bytes}}, system_limits := _} =
            Ask(info_callback, [nil, my_app]),
        ?assert(Bytes > 1000000),
        ?assertMatch({[[{pid, _} | _]], 1, #{}},
                     Ask(processes_callback, [<<"nanoring">>, memory, desc, 50, nil])),
        {[[{pid, Pid} | _]], Count, #{}} = Ask(processes_callback, [nil, memory, desc, 1, #{}]),
        ?assert(Count > 1),
        {ok, Shown} = Ask(process_info_callback, [Pid]),
        [?assert(lists:keymember(Key, 1, Shown), Key)
         || Key <- [registered_name, ancestors, links, monitors, monitored_by]],
        ?assertEqual(error, Ask(process_info_callback, [self()])),
        ?assertEqual({[], #{}}, Ask(memory_allocators_callback, [nil])),
        ?assertEqual(error, Ask(app_tree_callback, [kernel])),
        [?assertEqual({[], 0}, Ask(Page, [nil, name, asc, 50]))
         || Page <- [ets_callback, sockets_callback, ports_callback, applications_info_callback]],
        ?assertEqual([], erpc:call(?NODE, 'Elixir.Ecto.Repo', all_running, []))
    end).
