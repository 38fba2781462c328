%% The caller's side of children on demand: it activates them, and repeats a request under one id
%% until it has an answer. cnode/api/server_call.cpp is the same on a C node.
%%
%% A request that was sent once and has been answered has no twin on its way, so the child may
%% forget it at once. Any other is remembered until it has expired.
-module(supervisorring_on_demand).

-export([declare/2, may_be/1, is/2, activate/3, call/4, unwrap/1, fold_ids/3, stream_ids/1]).

-type option() :: {timeout, timeout()} | {consistent, boolean()} | {idempotency_key, term()}
                | {keep_key, Ms :: pos_integer()}.
-export_type([option/0]).

-record(call, {sup :: supervisorring:sup(),
               id :: supervisorring:id(),
               key :: supervisorring_requests:key(),
               expires :: supervisorring_requests:time(),
               keep :: supervisorring_requests:time(),
               save :: boolean(),
               is_alone :: boolean(),
               blocked :: [supervisorring:child_name()],
               request :: term(),
               until :: integer(),
               pause = 1 :: pos_integer()}).

-define(TIMEOUT_MS, 5000).
-define(LONGEST_TIMEOUT_MS, 86400000).
-define(KEEP_KEY_MS, 600000).
%% The clock of a child's member may be so much ahead of the caller's.
-define(CLOCK_SKEW_MS, 30000).
-define(LAST_PAUSE_MS, 200).

%% Notes whether the supervisor with these flags has children on demand.
-spec declare(supervisorring:sup(), Flags :: term()) -> boolean().
declare(Sup, Flags) ->
    Is = is_map(Flags) andalso is_map_key(on_demand, Flags),
    persistent_term:put({?MODULE, Sup}, Is),
    Is.

-spec may_be(supervisorring:sup()) -> boolean().
may_be(Sup) -> persistent_term:get({?MODULE, Sup}, true).

%% A client asks a member once. If none answers, the request that follows says why.
-spec is(supervisorring:sup(), timeout()) -> boolean().
is(Sup, Timeout) ->
    case persistent_term:get({?MODULE, Sup}, unknown) of
        unknown -> not supervisorring_member:runs(Sup) andalso ask_member(Sup, Timeout);
        Is -> Is
    end.

ask_member(Sup, Timeout) ->
    try supervisorring_client:ask(definition, [Sup], Timeout) of
        {ok, _Module, {Flags, _Specs}} -> declare(Sup, Flags)
    catch
        exit:{{no_member, Tried}, _} = Reason ->
            lists:keymember(undef, 2, Tried) orelse exit(Reason),
            false;
        exit:_ -> false
    end.

%% Returns `undefined' if it is worth trying again, and exits if the child cannot start.
-spec activate(supervisorring:sup(), supervisorring:id(), timeout()) -> pid() | undefined.
activate(Sup, Id, Timeout) ->
    try gen_server:call({Sup, supervisorring:find(Sup, Id)}, {activate, Id}, Timeout) of
        {ok, Pid} -> Pid;
        {failed, Reason} -> exit({{not_started, Reason}, {supervisorring, call, []}});
        _NotNow -> undefined
    catch
        exit:{noproc, {supervisorring, _, _}} = NoSupervisor -> exit(NoSupervisor);
        exit:{{Tag, _} = Refusal, _} when Tag =:= unsupported_term; Tag =:= message_too_large ->
            exit({{not_started, Refusal}, {supervisorring, call, []}});
        exit:_OwnerIsGone -> undefined
    end.

-spec call(supervisorring:sup(), supervisorring:id(), Request :: term(), timeout() | [option()]) ->
          Reply :: term().
call(Sup, Id, Request, Given) ->
    Options = options(Given),
    Timeout = supervisorring_discovery:await(Sup, maps:get(timeout, Options, ?TIMEOUT_MS)),
    try
        case is(Sup, Timeout) of
            true -> attempt(new_call(Sup, Id, Request, min(Timeout, ?LONGEST_TIMEOUT_MS), Options));
            false when map_size(Options) =:= 1, is_map_key(timeout, Options); Given =:= [];
                       is_map_key('$inner', Options) ->
                supervisorring_call:call(Sup, Id, Request, Timeout);
            false -> error({supervisorring, {not_on_demand, Sup}, {options, Given}})
        end
    catch
        exit:{Reason, {supervisorring, _, _}} ->
            exit({Reason, {supervisorring, call, [Sup, Id, Request, Given]}})
    end.

options(Given) when is_list(Given) ->
    [error({supervisorring, {bad_option, Bad},
            {expected, [timeout, consistent, idempotency_key, keep_key]}})
     || Bad <- Given, not is_option(Bad)],
    maps:from_list(Given);
options(Timeout) ->
    #{timeout => Timeout}.

is_option({timeout, Ms}) -> Ms =:= infinity orelse is_integer(Ms) andalso Ms >= 0;
is_option({consistent, Is}) -> is_boolean(Is);
is_option({idempotency_key, _}) -> true;
is_option({keep_key, Ms}) -> is_integer(Ms) andalso Ms > 0;
is_option({'$inner', _OfCppServer}) -> true;
is_option(_) -> false.

new_call(Sup, Id, Request, Timeout, Options) ->
    Now = os:system_time(millisecond),
    Expires = Now + Timeout + ?CLOCK_SKEW_MS,
    Blocked = case Options of
                  #{'$inner' := {_, _, OfCppServer}} -> OfCppServer;
                  #{} -> supervisorring_handler:blocked()
              end,
    check_cycle(Blocked, {Sup, Id}),
    Call = #call{sup = Sup, id = Id, key = make_ref(), expires = Expires, keep = Expires,
                 save = maps:get(consistent, Options, false), is_alone = true, request = Request,
                 blocked = Blocked, until = now_ms() + Timeout},
    case Options of
        #{idempotency_key := Key} when Key =/= nil ->
            Call#call{key = {key, Key}, save = true, is_alone = false,
                      keep = max(Expires, Now + maps:get(keep_key, Options, ?KEEP_KEY_MS))};
        #{'$inner' := {Key, Keep, _}} -> inner({Key, Keep}, Call);
        #{} -> inner(supervisorring_handler:inner_call({Sup, Id}, Expires), Call)
    end.

%% A call inside a handler is remembered for as long as that handler can be repeated.
inner(none, Call) ->
    Call;
inner({Key, Keep}, #call{expires = Expires} = Call) ->
    Call#call{key = Key, keep = max(Keep, Expires), is_alone = Keep =:= 0}.

check_cycle([Target | _] = Cycle, Target) -> fail({call_cycle, Cycle ++ [Target]});
check_cycle([_ | Blocked], Target) -> check_cycle(Blocked, Target);
check_cycle([], _Target) -> ok.

wrap([], Call) -> Call;
wrap(Blocked, Call) -> {'$request', {'$blocked', Blocked}, 0, 0, false, Call}.

%% Returns the servers that wait for a call, and the call itself.
-spec unwrap(Message :: term()) -> {[supervisorring:child_name()], Call :: term()}.
unwrap({'$request', {'$blocked', Blocked}, _, _, _, Call}) -> {Blocked, Call};
unwrap(Call) -> {[], Call}.

attempt(#call{sup = Sup, id = Id, key = Key, blocked = Blocked} = Call) ->
    #call{expires = Expires, keep = Keep, save = Save} = Call,
    Request = wrap(Blocked, {'$request', Key, Expires, Keep, Save, Call#call.request}),
    try supervisorring_call:call(Sup, Id, Request, left(Call)) of
        %% Only this clock says when the time is over.
        {'$served', late, _} -> again(Call);
        {'$served', Holder, Result} ->
            is_pid(Holder) andalso Call#call.is_alone andalso
                erlang:send(Holder, {'$forget', Key}, [noconnect]),
            result(Result);
        DeferredReply -> DeferredReply
    catch
        exit:{Reason, {supervisorring, call, _}} ->
            is_final(Reason, Call) andalso fail(without_wrapper(Reason)),
            again(Call)
    end.

again(#call{pause = Pause} = Call) ->
    timer:sleep(min(Pause, left(Call))),
    left(Call) =:= 0 andalso fail(timeout),
    attempt(Call#call{save = true, is_alone = false, pause = min(4 * Pause, ?LAST_PAUSE_MS)}).

%% A request that crashes the child is answered, so an exit is never the fault of this request.
is_final(noproc, #call{sup = Sup}) ->
    supervisorring_member:is_here() andalso whereis(Sup) =:= undefined
        andalso supervisorring_client:contact(Sup) =:= none;
is_final({Tag, _}, _Call) ->
    lists:member(Tag, [not_started, message_too_large, mailbox_full, unsupported_term]);
is_final(Reason, _Call) -> Reason =:= too_many_waiting_calls orelse Reason =:= calling_self.

without_wrapper({not_started, Reason}) -> Reason;
without_wrapper(Reason) -> Reason.

result({ok, Reply}) -> Reply;
result({failed, Reason}) -> fail(Reason).

-spec fail(Reason :: term()) -> no_return().
fail(Reason) -> exit({Reason, {supervisorring, call, []}}).

left(#call{until = Until}) -> max(0, Until - now_ms()).

now_ms() -> erlang:monotonic_time(millisecond).

%% The stored ids

-spec fold_ids(supervisorring:sup(), fun((supervisorring:id(), Acc) -> Acc), Acc) -> Acc.
fold_ids(Sup, Fun, Acc) -> fold_ids(Sup, start, Fun, Acc).

fold_ids(Sup, Cursor, Fun, Acc) ->
    case page(Sup, Cursor) of
        {halt, _} -> Acc;
        {Ids, Next} -> fold_ids(Sup, Next, Fun, lists:foldl(Fun, Acc, Ids))
    end.

-spec stream_ids(supervisorring:sup()) -> Enumerable :: term().
stream_ids(Sup) ->
    Funs = [fun() -> start end, fun(At) -> page(Sup, At) end, fun(_) -> ok end],
    supervisorring_elixir:call('Elixir.Stream', resource, Funs).

page(_Sup, done) -> {halt, done};
page(Sup, Cursor) ->
    case supervisorring:stored_page(Sup, Cursor) of
        {ok, Ids, Next} -> {Ids, Next};
        {error, Why} -> exit({Why, {supervisorring, fold_stored, [Sup]}})
    end.
