%% The program as a process of the operating system: started as a port, written to, killed by its
%% pid, and when the next one is due.
%%
%% The first successor is started at once. After three lives of less than a second, or when the
%% program cannot be started or refuses, they are spaced.
-module(supervisorring_program).

-export([open/0, open_worker_process/0, close/2, await_exit/2, kill/1]).
-export([nothing_unread/0, write/3, write_again/2, is_overloaded/1, forget_overload/0]).
-export([short_lives/3, short_lives/0, is_planned/1, back_off/1, describe/1, announce/1]).

-type reason() :: {exit_status, integer()} | {cannot_start, file:filename_all(), term()}
                | {refused, Why :: term()} | {halt, Status :: integer(), Why :: term()} | term().
%% What a program that does not read has left: frames, and their length.
-type unread() :: {queue:queue(erlang:iovec()), Bytes :: non_neg_integer()}.
%% The system reuses the pid of a program that has ended, so its start time identifies it as well.
-opaque process() :: {port(), OsPid :: non_neg_integer(), supervisorring_os_process:start_time()}.
-export_type([reason/0, unread/0, process/0]).

-define(SHORT_LIFE_MS, 1000).
-define(SHORT_LIVES, 3).
%% cnode/cluster/member/host.h has the same status.
-define(RESTARTS_EMPTY, 75).
-define(FIRST_BACK_OFF_MS, 100).
-define(MAX_BACK_OFF_MS, 5000).
-define(WRITE_AGAIN_MS, 1).
%% Gossip waits behind what is unread, and a program takes some seconds to read this much.
-define(MAX_UNREAD, (1 bsl 30)).
%% A longer frame may be beyond what the program takes, which the inputs of it alone are not.
-define(MAX_FRAME, 16777216).

%% Starts the program of the configuration, as a port of the caller.
-spec open() -> {ok, port(), OsPid :: non_neg_integer(), process()} | {error, reason()}.
open() ->
    Libraries = supervisorring_settings:get(workers),
    supervisorring_port_state:set(workers, supervisorring_workers:stamps(Libraries)),
    forget_overload(),
    open(supervisorring_config:program_args(), supervisorring_config:program_env()).

-spec open_worker_process() ->
          {ok, port(), OsPid :: non_neg_integer(), process()} | {error, reason()}.
open_worker_process() ->
    Env = supervisorring_workers:environment(supervisorring_settings:get(workers)),
    open(supervisorring_config:worker_process_args(), Env).

open(Args, Env) ->
    Program = supervisorring_config:program(),
    try open_port({spawn_executable, Program},
                  [{args, Args}, {packet, 4}, binary, exit_status, use_stdio, {env, Env}]) of
        Port ->
            case erlang:port_info(Port, os_pid) of
                {os_pid, OsPid} ->
                    {ok, Port, OsPid, {Port, OsPid, supervisorring_os_process:start_time(OsPid)}};
                undefined ->
                    {error, ended_at_once}
            end
    catch
        error:Reason -> {error, {cannot_start, Program, Reason}}
    end.

%% Closes the port, which the program takes for its end, and kills what does not see that.
-spec close(port() | undefined, process() | undefined) -> ok.
close(Port, Process) ->
    _ = try port_close(Port) catch error:badarg -> closed_already end,
    kill(Process).

%% Returns false if the program still runs after that time.
-spec await_exit(process() | undefined, Ms :: integer()) -> boolean().
await_exit(Process, Ms) ->
    case Process =/= undefined andalso exists(Process) of
        true when Ms > 0 -> timer:sleep(10), await_exit(Process, Ms - 10);
        Runs -> not Runs
    end.

%% Kills the program by a signal, unless it has ended. A stopped one does not see its input close.
-spec kill(process() | undefined) -> ok.
kill(undefined) ->
    ok;
kill({_Port, OsPid, _StartTime} = Process) ->
    case exists(Process) of
        true -> _ = os:cmd("kill -KILL " ++ integer_to_list(OsPid) ++ " 2>/dev/null"), ok;
        false -> ok
    end.

%% Without /proc and ps, only an open port shows that the pid is still the program's.
exists({Port, _OsPid, []}) -> erlang:port_info(Port, os_pid) =/= undefined;
exists({_Port, OsPid, StartTime}) -> supervisorring_os_process:start_time(OsPid) =:= StartTime.

%% Writing

-spec nothing_unread() -> unread().
nothing_unread() ->
    {queue:new(), 0}.

%% Writes these inputs in one frame, since a frame costs both sides a call to the system and a turn.
%% The caller never waits: what the program does not take now is unread, and write_again/2 is due
%% when the caller gets `write_again'.
-spec write(port(), [supervisorring_protocol:event(), ...], unread()) -> unread().
write(Port, [Input], Unread) ->
    write_frame(Port, encode(Input), Unread);
write(Port, Inputs, Unread) ->
    Frame = encode(Inputs),
    case iolist_size(Frame) of
        Bytes when Bytes =< ?MAX_FRAME ->
            write_frame(Port, Frame, Unread);
        _TooLong ->
            lists:foldl(fun(Input, Acc) -> write(Port, [Input], Acc) end, Unread, Inputs)
    end.

%% Large binaries, such as saved states, are not copied.
encode(Term) ->
    erlang:term_to_iovec(Term, [{minor_version, 2}]).

write_frame(Port, Frame, {Frames, Bytes}) ->
    case Bytes =:= 0 andalso command(Port, Frame) of
        true -> {Frames, Bytes};
        false ->
            Bytes =:= 0 andalso again(),
            {queue:in(Frame, Frames), add_unread(Bytes, iolist_size(Frame))}
    end.

add_unread(Before, Bytes) ->
    IsOver = Before + Bytes > ?MAX_UNREAD,
    IsOver =:= (Before > ?MAX_UNREAD) orelse
        supervisorring_port_state:set({overloaded, self()}, IsOver),
    Before + Bytes.

%% Tells any process whether that owner's program is so far behind that large messages are refused.
-spec is_overloaded(Owner :: pid() | []) -> boolean().
is_overloaded(Owner) ->
    supervisorring_port_state:get({overloaded, Owner}, false).

%% The calling owner's program is gone. So may the table be, if the application was killed.
-spec forget_overload() -> ok.
forget_overload() ->
    try supervisorring_port_state:unset({overloaded, self()})
    catch error:badarg -> ok
    end.

%% Tries what is unread.
-spec write_again(port() | undefined, unread()) -> unread().
write_again(Port, {Frames, Bytes} = Unread) ->
    case queue:peek(Frames) of
        {value, Frame} ->
            case command(Port, Frame) of
                true ->
                    write_again(Port, {queue:drop(Frames), add_unread(Bytes, -iolist_size(Frame))});
                false -> again(), Unread
            end;
        empty ->
            Unread
    end.

again() ->
    erlang:send_after(?WRITE_AGAIN_MS, self(), write_again).

%% A port that has just closed says so by a message of its own.
command(Port, Frame) ->
    try port_command(Port, Frame, [nosuspend])
    catch error:badarg -> true
    end.

%% Lives

%% How many lives in a row were short, the one that has just ended included.
-spec short_lives(reason(), LivedMs :: integer(), Before :: non_neg_integer()) -> non_neg_integer().
short_lives({cannot_start, _, _}, _Lived, Short) -> max(Short + 1, ?SHORT_LIVES);
short_lives({refused, _}, _Lived, _Short) -> ?SHORT_LIVES + 10;
short_lives({halt, _Status, _Why} = Reason, _Lived, Short) ->
    case is_planned(Reason) of
        true -> Short + 1;
        false -> ?SHORT_LIVES + 10
    end;
short_lives(_Reason, Lived, Short) when Lived < ?SHORT_LIFE_MS -> Short + 1;
short_lives(_Reason, _Lived, _Short) -> 0.

%% A superseded member ends its program only so that the next one sets the data aside.
-spec is_planned(reason()) -> boolean().
is_planned({halt, ?RESTARTS_EMPTY, _Why}) ->
    true;
is_planned(_Reason) ->
    false.

%% From so many short lives in a row on there is something wrong with the program.
-spec short_lives() -> pos_integer().
short_lives() ->
    ?SHORT_LIVES.

%% How long to wait for the next one, in milliseconds.
-spec back_off(ShortLives :: non_neg_integer()) -> non_neg_integer().
back_off(Short) when Short < ?SHORT_LIVES -> 0;
back_off(Short) -> min(?FIRST_BACK_OFF_MS bsl min(Short - ?SHORT_LIVES, 10), ?MAX_BACK_OFF_MS).

%% What has become of a program, for the log.
-spec describe(reason()) -> io_lib:chars() | string().
describe({exit_status, Status}) when Status > 128 ->
    io_lib:format("was ended by signal ~b", [Status - 128]);
%% That is ENOEXEC. A program that has run says why it halts.
describe({exit_status, 8}) ->
    io_lib:format("cannot be executed (status 8): it was not built for this CPU and system, ~ts",
                  [erlang:system_info(system_architecture)]);
describe({exit_status, Status}) ->
    io_lib:format("ended with status ~b", [Status]);
describe({cannot_start, Program, enoent}) ->
    io_lib:format("~ts is not there", [Program]);
describe({cannot_start, Program, eacces}) ->
    io_lib:format("~ts may not be executed", [Program]);
describe({cannot_start, Program, Reason}) ->
    io_lib:format("~ts cannot be started: ~tp", [Program, Reason]);
describe({halt, Status, _Why}) ->
    io_lib:format("ended with status ~b", [Status]);
describe({refused, _Why}) ->
    "has ended";
describe(epipe) ->
    "ended before it read what it was told";
describe(Reason) ->
    io_lib:format("is gone: ~tp", [Reason]).

%% What comes next, for the log.
-spec announce(BackOff :: non_neg_integer()) -> io_lib:chars() | string().
announce(0) -> "a successor is started";
announce(BackOff) -> io_lib:format("a successor is started in ~b ms", [BackOff]).
