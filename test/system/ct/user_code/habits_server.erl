%% A server on demand that runs the functions that it is sent, and passes other messages on to the
%% process in its id. It never saves.
-module(habits_server).
-behaviour(supervisorring_server).

-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-spec init(pid()) -> {ok, pid()}.
init(Observer) ->
    ok = pg:join(?MODULE, Observer, self()),
    {ok, Observer}.

-spec handle_call(fun(() -> term()) | {return, Action}, gen_server:from(), pid()) ->
          {reply, term(), pid()} | {reply, ok, pid(), Action}.
handle_call({return, Action}, _From, Observer) -> {reply, ok, Observer, Action};
handle_call(Fun, _From, Observer) -> {reply, Fun(), Observer}.

-spec handle_cast(term(), pid()) -> {noreply, pid()}.
handle_cast(Request, Observer) -> handle_info(Request, Observer).

-spec handle_info(term(), pid()) -> {noreply, pid()}.
handle_info(Fun, Observer) when is_function(Fun) -> handle_info(Fun(), Observer);
handle_info(Message, Observer) ->
    Observer ! {handled, Message},
    {noreply, Observer}.
