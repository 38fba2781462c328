%% A supervisor that is given its definition, with a handler whose list is in a shared directory.
%% Its children are BEAM twins of the counters in cnode/examples/counter.cpp.
-module(deployed_sup).

-export([start/3, counter/2, set_get_all/2]).
-export([init/1, migrate/3, match/1, get_all/0, add/1, del/1]).

-import(ring_cluster, [in/2]).

%% Starts the supervisor `deployed'. The module `beam_only' has no C++ class.
start(Beam, {Flags, Specs}, Dir) ->
    in(Beam, fun() ->
        persistent_term:put(?MODULE, Dir),
        [dropin_kit:define(Module, "init(N) -> {ok, N}. handle_call(get, _, N) -> {reply, N, N}. "
                                   "handle_cast({set, N}, _) -> {noreply, N}. ")
         || Module <- [counter, beam_only]],
        {ok, Top} = supervisorring:start_link({local, deployed}, ?MODULE, {Flags, Specs}),
        unlink(Top)
    end).

counter(Id, Argument) ->
    #{id => Id, start => {gen_server, start_link, [counter, Argument, []]}, modules => [counter]}.

%% The function runs at the end of each get_all/0 on that node.
set_get_all(Beam, Fun) -> in(Beam, fun() -> persistent_term:put({?MODULE, get_all}, Fun) end).

init(Definition) -> {ok, Definition}.

migrate(_Child, Old, New) ->
    gen_server:cast(New, {set, gen_server:call(Old, get)}),
    gen_server:call(New, get).

match(_Id) -> true.

get_all() ->
    {ok, Names} = file:list_dir(persistent_term:get(?MODULE)),
    (persistent_term:get({?MODULE, get_all}, fun() -> ok end))(),
    [counter(list_to_integer(Name), 0) || Name <- lists:sort(Names)].

add(#{id := Id}) -> file:write_file(path(Id), <<>>).
del(Id) -> file:delete(path(Id)).

path(Id) -> filename:join(persistent_term:get(?MODULE), integer_to_list(Id)).
