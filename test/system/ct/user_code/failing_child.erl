%% The BEAM child of crash_loop_SUITE. It fails in the way that its argument names, while the file
%% exists: in init/1, a moment later, or by not returning from init/1.
-module(failing_child).
-behaviour(gen_server).

-export([spec/1, spec/3, start_link/1, migrate/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

spec(Id) -> spec(Id, never, "").
spec(Id, When, File) -> #{id => Id, start => {?MODULE, start_link, [{When, File}]},
                          shutdown => 500}.

start_link(Argument) -> gen_server:start_link(?MODULE, Argument, []).

migrate(_Old, _New) -> ok.

init({When, File}) ->
    case filelib:is_regular(File) andalso When of
        in_init -> {stop, {shutdown, bad_row}};
        hangs -> timer:sleep(infinity);
        later -> {ok, erlang:send_after(20, self(), crash)};
        _ -> {ok, none}
    end.

handle_call(pid, _From, State) -> {reply, self(), State}.
handle_cast(crash, State) -> {stop, {shutdown, bad_row}, State}.
handle_info(crash, State) -> {stop, {shutdown, bad_row}, State}.
