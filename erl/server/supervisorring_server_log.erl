%% What a server on demand logs. A crash gets the report of a gen_server, which Elixir's Logger and
%% error trackers know.
%%
%% The report has the name {Supervisor, Id}, the request, the Logger metadata and `crash_reason'. A
%% state or request of over 16 KiB is abridged. A death by a link is logged too, without the state.
%% A server that is stopped while casts wait in its queue logs how many are dropped.
-module(supervisorring_server_log).

-export([is_abnormal/1, brief_reason/1, crash/5, crash_by_signal/5, status/2]).
-export([stranded_calls/2, lost_effects/2, unsaved_timer/3,
         saved_failure/3, reloaded/2, refused_state/2]).

-type child() :: supervisorring:child_name().
-type job() :: supervisorring_handler:job() | supervisorring_handler:continuation()
             | {other, term()}.

-define(MAX_REPORTED_BYTES, 16384).
-define(MAX_PARTS, 32).
-define(MIN_PART_BYTES, 64).

-spec is_abnormal(Reason :: term()) -> boolean().
is_abnormal({shutdown, _}) -> false;
is_abnormal(Reason) -> Reason =/= normal andalso Reason =/= shutdown.

%% Returns the part of a reason that the status shows. The whole may hold a large state.
-spec brief_reason(Reason :: term()) -> term().
brief_reason({Reason, [{_, _, _, _} | _] = Stack}) when length(Stack) > 0 ->
    {brief_reason(Reason), [without_arguments(Frame) || Frame <- lists:sublist(Stack, 2)]};
brief_reason(#{'__exception__' := true} = Exception) ->
    abridged(maps:with(['__struct__', key, message], Exception));
brief_reason({badkey, Key, _Map}) ->
    brief_reason({badkey, Key});
brief_reason(Reason) ->
    case erlang:external_size(Reason) > ?MAX_REPORTED_BYTES of
        true when is_tuple(Reason) -> {brief_reason(element(1, Reason)), '...'};
        true -> '...';
        false -> Reason
    end.

without_arguments({Module, Function, Arguments, Location}) when length(Arguments) >= 0 ->
    {Module, Function, length(Arguments), abridged(Location)};
without_arguments(Frame) ->
    abridged(Frame).

%% For the handler, which has the Logger metadata and may run format_status/1,2.
-spec crash(module(), child(), job(), State :: term(), Reason :: term()) -> ok.
crash(Module, Child, Job, State, Reason) ->
    Status = #{message => last_message(Job), state => State, reason => Reason, log => []},
    report(Child, Job, format_status(Module, terminate, Status), #{}).

%% For the server, which runs no user code, and so omits what format_status/1 might hide.
-spec crash_by_signal(module(), child(), job(), Reason :: term(), logger:metadata()) -> ok.
crash_by_signal(Module, Child, Job, Reason, Metadata) ->
    Message = case supervisorring_code:may_export(Module, format_status, 1) of
                  true -> unknown;
                  false -> last_message(Job)
              end,
    report(Child, Job, #{message => Message, state => unknown, reason => Reason}, Metadata).

%% Returns the module's part of sys:get_status/1.
-spec status(module(), State :: term()) -> [term()].
status(Module, State) ->
    case format_status(Module, normal, #{state => State, log => []}) of
        #{is_whole := true, state := Items} when is_list(Items) -> Items;
        #{is_whole := true, state := Item} -> [Item];
        #{state := Shown} -> [{data, [{"State", Shown}]}]
    end.

format_status(Module, Occasion, #{state := State} = Status) ->
    try
        case [N || N <- [1, 2], supervisorring_code:exports(Module, format_status, N)] of
            [] -> Status;
            [1 | _] -> maps:merge(Status, Module:format_status(Status));
            [2] ->
                Status#{state := Module:format_status(Occasion, [get(), State]), is_whole => true}
        end
    catch
        %% Without the module, nobody knows what it would hide.
        error:undef -> Status#{state := unknown, message => unknown};
        _:_ -> Status#{state := format_status_has_crashed}
    end.

report(Child, Job, #{message := Message, state := State, reason := Reason}, Metadata) ->
    logger:error(#{label => {gen_server, terminate}, name => Child, reason => Reason,
                   last_message => abridged(Message), state => abridged(State), log => [],
                   client_info => client(Job), process_label => undefined},
                 Metadata#{domain => [otp], report_cb => fun gen_server:format_log/2,
                           error_logger => #{tag => error,
                                             report_cb => fun gen_server:format_log/1}}).

%% The server's queue waits while a report is formatted, which takes seconds for a megabyte.
abridged(Term) -> abridged(Term, ?MAX_REPORTED_BYTES).

abridged(Term, Bytes) ->
    case erlang:external_size(Term) > Bytes of
        true -> cut(Term, Bytes);
        false -> Term
    end.

cut(_Term, Bytes) when Bytes < ?MIN_PART_BYTES -> '...';
cut(<<Start:?MIN_PART_BYTES/binary, _/bits>>, _Bytes) -> <<Start/binary, "...">>;
cut(Tuple, Bytes) when is_tuple(Tuple) -> list_to_tuple(cut(tuple_to_list(Tuple), Bytes));
cut(#{} = Map, Bytes) ->
    maps:from_list(lists:zip(cut(maps:keys(Map), Bytes), cut(maps:values(Map), Bytes)));
cut(List, Bytes) when length(List) > ?MAX_PARTS ->
    cut(lists:sublist(List, ?MAX_PARTS - 1) ++ ['...'], Bytes);
cut(List, Bytes) when length(List) > 0 ->
    Share = Bytes div max(2, length(List)),
    [abridged(Part, Share) || Part <- List];
cut(_Other, _Bytes) -> '...'.

last_message({call, _From, Message}) ->
    case supervisorring_envelope:unwrap(Message) of
        {_, {'$request', _, _, _, _, Request}} -> Request;
        {_, Request} -> Request
    end;
last_message({saved, {Kind, Bytes}}) ->
    try last_message({Kind, binary_to_term(Bytes)})
    catch error:badarg -> Bytes
    end;
last_message({cast, Request}) -> {'$gen_cast', Request};
last_message({continue, _} = Continue) -> Continue;
last_message({message, _Number}) -> unknown;
last_message({effects, _}) -> after_save;
last_message({_Kind, Message}) -> Message.

client({call, {Pid, _}, _}) when is_pid(Pid), node(Pid) =/= node() ->
    {Pid, remote};
client({call, {Pid, _}, _}) when is_pid(Pid) ->
    case process_info(Pid, current_stacktrace) of
        {_, Stack} -> {Pid, {Pid, Stack}};
        undefined -> {Pid, dead}
    end;
client(_Job) ->
    undefined.

-spec saved_failure(module(), child(), Key :: term()) -> ok.
saved_failure(Module, {Sup, Id}, Key) ->
    supervisorring_once:log({saved_failure, Sup, Module}, warning,
                            "server ~tP of ~tp does not run the call with the idempotency key ~tP "
                            "again, since it has failed after calling another server or saving a "
                            "change. That failure is its result, and a new attempt needs a new "
                            "key.", [Id, 10, Sup, Key, 20]).

-spec stranded_calls(child(), Count :: non_neg_integer()) -> ok.
stranded_calls(_Child, 0) -> ok;
stranded_calls(Child, Count) ->
    warn(Child, "has lost its tasks and timers, so ~b deferred calls exit.", [Count]).

-spec lost_effects(child(), Count :: non_neg_integer()) -> ok.
lost_effects(_Child, 0) -> ok;
lost_effects(Child, Count) -> warn(Child, "ends before ~b after_save functions have run.", [Count]).

-spec reloaded(module(), child()) -> ok.
reloaded(Module, {Sup, _}) ->
    supervisorring_once:log({reloaded, Sup, supervisorring_saved_state:version(Module)}, notice,
                            "~tp has another version now, so the servers of ~tp are activated "
                            "again. Messages that wait for their old processes are lost.",
                            [Module, Sup]).

-spec refused_state(child(), Reason :: term()) -> ok.
refused_state(Child, Reason) ->
    warn(Child, "stops and drops its queued casts, since the reloaded module cannot load its "
                "state: ~tp. An older state needs upgrade/2.", [Reason]).

%% The VM does not tell who has timers, so the first message that may come from one gets the hint.
-spec unsaved_timer(module(), child(), Message :: term()) -> ok.
unsaved_timer(_Module, _Child, Message)
  when is_reference(element(1, Message)); element(1, Message) =:= 'DOWN';
       element(1, Message) =:= 'EXIT'; element(1, Message) =:= '$gen_call';
       element(1, Message) =:= '$gen_cast'; element(1, Message) =:= system ->
    ok;
unsaved_timer(Module, {Sup, Id}, _Message) ->
    case supervisorring_code:may_export(Module, activate, 2) of
        true -> ok;
        false ->
            supervisorring_once:log({unsaved_timer, Module}, notice,
                                    "server ~tP of ~tp gets plain messages, and ~tp has no "
                                    "activate/2. A timer or subscription ends with a passivation "
                                    "or crash, and init/1 does not run for a saved state. Set it "
                                    "up in activate/2, or use schedule/3.", [Id, 10, Sup, Module])
    end.

warn({Sup, Id}, Format, Args) ->
    logger:warning("supervisorring: server ~tP of ~tp " ++ Format, [Id, 10, Sup | Args]).
