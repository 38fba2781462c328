%% The gen_server that guest_worker.cpp is compared with.
-module(guest_server).
-behaviour(gen_server).

-export([start_link/0, init/1, handle_call/3, handle_cast/2, terminate/2, code_change/3]).

-spec start_link() -> gen_server:start_ret().
start_link() -> gen_server:start_link(?MODULE, [], []).

-spec init([]) -> {ok, 0}.
init([]) -> {ok, 0}.

-spec handle_call(get | tuple(), gen_server:from(), integer()) -> {reply, term(), integer()}.
handle_call(get, _From, Count) ->
    {reply, Count, Count};
handle_call({call, To, Request}, _From, Count) ->
    {reply, gen_server:call(To, Request, 20000), Count};
handle_call({apply, Node, Module, Function}, _From, Count) ->
    {reply, try erpc:call(Node, Module, Function, []) catch error:Reason -> Reason end, Count}.

%% `block' creates a directory, and returns when that has been deleted.
-spec handle_cast({add, integer()} | {witness, pid()} | {block, binary()}, integer()) ->
          {noreply, integer()}.
handle_cast({add, Amount}, Count) ->
    {noreply, Count + Amount};
handle_cast({witness, Pid}, Count) ->
    put(witness, Pid),
    {noreply, Count};
handle_cast({block, Directory}, Count) ->
    ok = file:make_dir(Directory),
    eventually:eventually(fun() -> prim_file:list_dir(Directory) end, {error, enoent}),
    {noreply, Count}.

-spec terminate(term(), integer()) -> term().
terminate(Reason, Count) -> [Pid ! {terminated, Reason, Count} || {witness, Pid} <- get()].

-spec code_change(term(), integer(), term()) -> {ok, integer()}.
code_change(_Version, Count, _Extra) -> {ok, Count}.
