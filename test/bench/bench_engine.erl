%% The gen_servers of the row `cnode'. One answers the requests of bench_engine.cpp itself, and the
%% other passes them to a port program.
-module(bench_engine).
-behaviour(gen_server).

-export([start_link/1, start/1, init/1, handle_call/3, handle_cast/2, handle_info/2]).

-type state() :: integer() | {port(), Callers :: queue:queue(gen_server:from())}.

-spec start_link(Id :: term()) -> gen_server:start_ret().
start_link(_Id) -> gen_server:start_link(?MODULE, itself, []).

-spec start(itself | {port, file:filename()}) -> gen_server:start_ret().
start(How) -> gen_server:start(?MODULE, How, []).

-spec init(itself | {port, file:filename()}) -> {ok, state()}.
init(itself) ->
    {ok, 0};
init({port, Program}) ->
    Port = open_port({spawn_executable, Program}, [{args, ["port"]}, {packet, 4}, binary]),
    {ok, {Port, queue:new()}}.

-spec handle_call(term(), gen_server:from(), state()) ->
          {reply, term(), state()} | {noreply, state()}.
handle_call(Request, From, {Port, Callers}) ->
    port_command(Port, term_to_iovec(Request)),
    {noreply, {Port, queue:in(From, Callers)}};
handle_call(crash, _From, _Count) ->
    error(as_asked);
handle_call({add, More}, _From, Count) ->
    {reply, Count + More, Count + More};
handle_call({echo, Bytes}, _From, Count) ->
    {reply, Bytes, Count};
handle_call({scale, All}, _From, Count) ->
    {reply, [Each * 2 || Each <- All], Count};
handle_call({bump, All}, _From, Count) ->
    {reply, [Item#{price := Price + 1} || #{price := Price} = Item <- All], Count}.

-spec handle_cast(term(), state()) -> {noreply, state()}.
handle_cast(_Request, State) -> {noreply, State}.

-spec handle_info({port(), {data, binary()}}, state()) -> {noreply, state()}.
handle_info({Port, {data, Reply}}, {Port, Callers}) ->
    gen_server:reply(queue:get(Callers), binary_to_term(Reply)),
    {noreply, {Port, queue:drop(Callers)}}.
