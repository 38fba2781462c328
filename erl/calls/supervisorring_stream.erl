%% The consumer's end of a stream from a C++ child. cnode/worker/child/open_stream.h is the other
%% end.
%%
%% The request is a call by id whose first argument is {'$stream', Owner, Alias, Window}. A helper
%% makes that call. The producer sends {Alias, Event}: {open, Pid}, then {item, Cost, Value} any
%% number of times, then `done' or {error, Reason}. It stays at most Window ahead of the credit that
%% {'$stream_credit', Alias, Cost} returns, and stops when Owner ends.
%%
%% A stream is complete when the producer is done and the call has succeeded: a handler that throws
%% also lets go of its stream.
-module(supervisorring_stream).

-export([fold/6, enumerable/4]).

-type option() :: {timeout, timeout()} | {window, Bytes :: pos_integer()}.

-record(stream, {args :: [term()],
                 timeout :: timeout(),
                 window :: pos_integer(),
                 alias :: reference(),
                 owner :: pid(),
                 call :: reference() | answered,
                 producer = waiting :: waiting | {pid(), Monitor :: reference()} | done,
                 consumed = 0 :: non_neg_integer()}).
-type stream() :: #stream{}.
-export_type([option/0]).

-define(TIMEOUT_MS, 5000).
-define(WINDOW, 8388608).

-spec fold(supervisorring:sup(), supervisorring:id(), Request :: atom() | tuple(),
           fun((Value :: term(), Acc) -> Acc), Acc, [option()]) -> Acc.
fold(Sup, Id, Request, Fun, Acc, Options) ->
    fold(open(Sup, Id, Request, Options), Fun, Acc).

fold(Stream, Fun, Acc) ->
    case next(Stream) of
        {[Value], Rest} ->
            Next = try Fun(Value, Acc)
                   catch Class:Reason:Stack -> close(Rest), erlang:raise(Class, Reason, Stack)
                   end,
            fold(Rest, Fun, Next);
        {halt, Rest} ->
            close(Rest),
            Acc
    end.

-spec enumerable(supervisorring:sup(), supervisorring:id(), atom() | tuple(), [option()]) ->
          Enumerable :: term().
enumerable(Sup, Id, Request, Options) ->
    supervisorring_elixir:call('Elixir.Stream', resource,
                               [fun() -> open(Sup, Id, Request, Options) end,
                                fun next/1, fun close/1]).

-spec open(supervisorring:sup(), supervisorring:id(), atom() | tuple(), [option()]) -> stream().
open(Sup, Id, Request, Given) ->
    Options = supervisorring_options:check(Given, #{timeout => timeout, window => positive}),
    [Name | Arguments] = parts(Request),
    Consumer = self(),
    Owner = spawn(fun() -> own(Consumer) end),
    Alias = alias(),
    Window = proplists:get_value(window, Options, ?WINDOW),
    Call = list_to_tuple([Name, {'$stream', Owner, Alias, Window} | Arguments]),
    {_, Monitor} = spawn_monitor(fun() -> call(Sup, Id, Call, Owner) end),
    #stream{args = [Sup, Id, Request, Given], alias = Alias, owner = Owner, call = Monitor,
            window = Window, timeout = proplists:get_value(timeout, Options, ?TIMEOUT_MS)}.

parts(Name) when is_atom(Name) -> [Name];
parts(Request) when is_atom(element(1, Request)) -> tuple_to_list(Request);
parts(Request) -> error({supervisorring, {expected, "an atom or a tagged tuple"}, {got, Request}}).

%% The helper gets some time to return after the stream is closed, since it holds a ticket.
own(Consumer) ->
    Monitor = monitor(process, Consumer),
    Helper = receive {helper, Pid} -> Pid end,
    receive
        close -> ok;
        {'DOWN', Monitor, process, _, _} -> ok
    end,
    is_process_alive(Helper) andalso timer:kill_after(?TIMEOUT_MS, Helper).

call(Sup, Id, Call, Owner) ->
    Owner ! {helper, self()},
    try supervisorring_call:call(Sup, Id, Call, infinity) of
        {error, Reason} -> exit(Reason);
        _Reply -> ok
    catch
        exit:{{not_started, Reason}, {supervisorring, call, _}} -> exit(Reason);
        exit:{normal, {supervisorring, call, _}} -> exit(noproc);
        exit:{Reason, {supervisorring, call, _}} -> exit(Reason)
    end.

%% Returns what Stream.resource/3 expects. A stream that fails is closed, and the caller exits.
-spec next(stream()) -> {[Value :: term()] | halt, stream()}.
next(#stream{producer = done, call = answered} = Stream) ->
    {halt, Stream};
next(#stream{producer = {Pid, _}, consumed = Consumed, window = Window} = Stream)
  when 4 * Consumed >= Window ->
    Pid ! {'$stream_credit', Stream#stream.alias, Consumed},
    next(Stream#stream{consumed = 0});
next(#stream{alias = Alias, call = Call, producer = Producer, consumed = Consumed} = Stream) ->
    receive
        {Alias, {item, Cost, Value}} -> {[Value], Stream#stream{consumed = Consumed + Cost}};
        {Alias, {open, Pid}} ->
            next(Stream#stream{producer = {Pid, monitor(process, Pid, [{tag, Alias}])}});
        {Alias, done} -> next(forget_producer(Stream));
        {Alias, {error, Reason}} -> fail(Reason, Stream);
        {Alias, _Monitor, process, _, Reason} -> fail(Reason, Stream);
        {'DOWN', Call, process, _, normal} -> next(Stream#stream{call = answered});
        %% The producer's own last word follows the values that are still on their way.
        {'DOWN', Call, process, _, Reason} when not is_tuple(Producer) -> fail(Reason, Stream)
    after Stream#stream.timeout ->
        fail(timeout, Stream)
    end.

forget_producer(#stream{producer = {_, Monitor}} = Stream) ->
    demonitor(Monitor, [flush]),
    Stream#stream{producer = done};
forget_producer(Stream) ->
    Stream#stream{producer = done}.

-spec fail(Reason :: term(), stream()) -> no_return().
fail(Reason, #stream{args = Args} = Stream) ->
    close(Stream),
    exit({Reason, {supervisorring, stream, Args}}).

%% Cancels the producer, and leaves nothing in the mailbox.
-spec close(stream()) -> ok.
close(#stream{alias = Alias, owner = Owner, call = Call} = Stream) ->
    Owner ! close,
    _ = unalias(Alias),
    _ = forget_producer(Stream),
    is_reference(Call) andalso demonitor(Call, [flush]),
    flush(Alias).

flush(Alias) ->
    receive {Alias, _} -> flush(Alias)
    after 0 -> ok
    end.
