%% Checks what the release holds, and that it runs as a ring of one. Then the VM ends.
-module(rebar_user).
-behaviour(application).
-behaviour(supervisorring).

-export([start/2, stop/1, init/1]).

start(_Type, _Args) ->
    Program = filename:join(code:priv_dir(supervisorring), "ringnode"),
    "ringnode" ++ _ = os:cmd("'" ++ Program ++ "' --version"),
    b = 'Elixir.ConsistentHash':node_for_key('Elixir.ConsistentHash':ring_for_nodes([b]), x),
    {ok, Sup} = supervisorring:start_link({local, user_sup}, ?MODULE, []),
    Node = node(),
    Node = supervisorring:find(user_sup, child),
    %% The child is started a moment after the supervisor, and the file is written beside it.
    Child = {via, supervisorring, {user_sup, child}},
    ok = eventually(fun() -> gen_event:which_handlers(Child) =:= [] end, 500),
    [Node] = 'Elixir.LWWElemSet':to_list('Elixir.NanoRing':up()),
    ok = eventually(fun() -> filelib:is_regular("ring_of_rebar_user/ring") end, 500),
    io:format("supervisorring works~n"),
    init:stop(),
    {ok, Sup}.

stop(_State) ->
    ok.

init([]) ->
    {ok, {{one_for_one, 2, 3},
          [{child, {gen_event, start_link, [{local, child}]}, permanent, 2000, worker, dynamic}]}}.

eventually(Holds, Tries) ->
    case catch Holds() of
        true -> ok;
        _ when Tries > 0 -> timer:sleep(10), eventually(Holds, Tries - 1)
    end.
