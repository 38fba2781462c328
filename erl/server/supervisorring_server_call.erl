%% A call of a server on demand, which is repeated under one request id until it has an answer.
%% cnode/api/calls/server_call.cpp is the same on a C node.
%%
%% A request that was sent once and has been answered has no twin on its way, so the child may
%% forget it (supervisorring_acks). Any other is remembered until it has expired.
%%
%% A call to a cached location takes two packets. The caller sets no monitor, because the location
%% cache of its node has one, and tells it to repeat the call when the instance ends. A C++ caller
%% uses a monitor and a separate acknowledgement for each call.
-module(supervisorring_server_call).

-export([call/4, call_in_sandbox/5]).

-define(FIRST_PAUSE_MS, 1).
%% A call is repeated this often after its worker process has died without a culprit, since it may
%% be the cause (cnode/otp/supervisor/lost_child.h).
-define(RETRIES_OF_SUSPECT, 2).

-record(call, {sup :: supervisorring:sup(),
               id :: supervisorring:id(),
               key :: supervisorring_requests:key(),
               expires :: supervisorring_requests:time(),
               keep :: supervisorring_requests:time(),
               save :: boolean(),
               is_alone :: boolean(),
               %% Where the receipt of an inner call goes: a C++ server gets it with the reply.
               receipt = none :: none | context | reply,
               blocked :: [supervisorring:child_name()],
               meta :: supervisorring_meta:meta(),
               sandbox = none :: none | supervisorring_test_scope:scope(),
               request :: term(),
               timeout :: non_neg_integer(),
               until :: integer(),
               retries_left = ?RETRIES_OF_SUSPECT :: non_neg_integer(),
               pause = ?FIRST_PAUSE_MS :: pos_integer()}).

-define(TIMEOUT_MS, 5000).
-define(LONGEST_TIMEOUT_MS, 86400000).
-define(KEEP_KEY_MS, 600000).
-define(LAST_PAUSE_MS, 200).

-spec call(supervisorring:sup(), supervisorring:id(), Request :: term(),
           timeout() | [supervisorring_on_demand:option()]) -> Reply :: term().
call(Sup, Id, Request, Given) ->
    Options = options(Given),
    Deadline = deadline(Options),
    as_call([Sup, Id, Request, Given], fun() ->
        case supervisorring_on_demand:await(Sup, Deadline) of
            true -> first_attempt(new_call(Sup, Id, Request, Deadline, Options));
            false ->
                needs_server(Options) andalso
                    error({supervisorring, {not_on_demand, Sup}, {options, Given}}),
                supervisorring_call:call(Sup, Id, Request, supervisorring_deadline:left(Deadline))
        end
    end).

deadline(Options) -> supervisorring_deadline:from_timeout(maps:get(timeout, Options, ?TIMEOUT_MS)).

%% Other children ignore a meta, so that one function can add it to all calls.
needs_server(Options) ->
    lists:any(fun(Name) -> is_map_key(Name, Options) end, [consistent, idempotency_key, keep_key]).

-spec call_in_sandbox(supervisorring:sup(), supervisorring:id(), Request :: term(),
                      timeout() | [supervisorring_on_demand:option()],
                      supervisorring_test_scope:scope()) -> Reply :: term().
call_in_sandbox(Sup, Id, Request, Given, Sandbox) ->
    Options = options(Given),
    as_call([Sup, Id, Request, Given], fun() ->
        Call = new_call(Sup, Id, Request, deadline(Options), Options),
        first_attempt(Call#call{sandbox = Sandbox})
    end).

%% An exit of any step names the call as the user has made it.
as_call(Args, Steps) ->
    try Steps()
    catch exit:{Reason, {supervisorring, _, _}} -> exit({Reason, {supervisorring, call, Args}})
    end.

options(All) when is_list(All) ->
    Kinds = #{timeout => timeout, consistent => boolean, idempotency_key => term,
              keep_key => positive, meta => map, '$inner' => term, '$meta' => term},
    maps:from_list(supervisorring_options:check(lists:filter(fun is_no_blank_key/1, All), Kinds));
options(Timeout) ->
    #{timeout => Timeout}.

%% All requests that lack a key would otherwise share one, and only the first would run.
is_no_blank_key({idempotency_key, Key}) when Key =/= nil ->
    case Key =:= [] orelse supervisorring_typed:is_blank(Key) of
        true ->
            supervisorring_once:log(blank_key, warning,
                                    "a call has the idempotency key ~tP, which counts as none. "
                                    "Pass nil for a request without a key.", [Key, 10]),
            false;
        false ->
            true
    end;
is_no_blank_key(_Other) ->
    true.

new_call(Sup, Id, Request, Deadline, Options) ->
    Began = now_ms(),
    Timeout = max(0, min(Deadline, Began + ?LONGEST_TIMEOUT_MS) - Began),
    Now = supervisorring_time:now_ms(),
    Expires = supervisorring_envelope:expiry(Now + Timeout),
    Blocked = case Options of
                  #{'$inner' := {_, _, OfCppServer}} -> OfCppServer;
                  #{} -> supervisorring_context:blocked()
              end,
    Meta = case Options of
               #{'$meta' := OfCppChild} -> OfCppChild;
               #{meta := Map} -> supervisorring_meta:encode(Map);
               #{} -> supervisorring_meta:own()
           end,
    require(supervisorring_key:check_id(Id)),
    check_size(Id),
    check_cycle(Blocked, {Sup, Id}),
    Call = #call{sup = Sup, id = Id, key = make_ref(), expires = Expires, keep = Expires,
                 save = maps:get(consistent, Options, false), is_alone = true, request = Request,
                 blocked = Blocked, meta = Meta, timeout = Timeout, until = Began + Timeout},
    case Options of
        #{idempotency_key := Key} ->
            require(supervisorring_key:check_idempotency_key(Key)),
            supervisorring_context:keyed_call(Expires),
            Call#call{key = {key, Key}, save = true, is_alone = false,
                      keep = max(Expires, Now + maps:get(keep_key, Options, ?KEEP_KEY_MS))};
        #{'$inner' := {Key, Keep, _}} -> inner({Key, Keep}, reply, Call);
        #{} -> inner(supervisorring_context:inner_call({Sup, Id}, Expires), context, Call)
    end.

%% A call inside a handler is remembered for as long as that handler can be repeated.
inner(none, _Receipt, Call) ->
    Call;
inner({Key, 0}, _Receipt, Call) ->
    Call#call{key = Key};
inner({Key, Keep}, Receipt, #call{expires = Expires} = Call) ->
    Call#call{key = Key, keep = max(Keep, Expires), receipt = Receipt}.

require(ok) -> ok;
require({error, Reason}) -> fail(Reason).

%% The owner checks this too, but to hash and copy such an id on the way there can take seconds. A
%% client does not know the store.
check_size(Id) ->
    supervisorring_key:is_oversized(Id) andalso supervisorring_member:is_here()
        andalso supervisorring_settings:get(store) =:= "embedded"
        andalso fail({unsupported_term, <<"the id is refused, since it is larger than 32 MiB">>}).

check_cycle([Target | _] = Cycle, Target) -> fail({call_cycle, Cycle ++ [Target]});
check_cycle([_ | Blocked], Target) -> check_cycle(Blocked, Target);
check_cycle([], _Target) -> ok.

%% Each reading of the clock is a hundredth of a local call.
first_attempt(#call{timeout = Timeout} = Call) -> attempt(Timeout, Call).

attempt(Call) -> attempt(left(Call), Call).

attempt(Timeout, #call{sup = Sup, id = Id, key = Key, blocked = Blocked} = Call) ->
    #call{expires = Expires, keep = Keep} = Call,
    Request = {'$request', Key, Expires, Keep, mode(Call), Call#call.request},
    Callers = tl(supervisorring_callers:own()),
    Message = supervisorring_envelope:wrap(Blocked, Callers, Call#call.meta, Request),
    try send(Message, Timeout, Call) of
        {'$served', {later, _, _} = Holder, Result} ->
            supervisorring_acks:add({Sup, Id}, Holder, Key),
            result(Result);
        %% Only this clock says when the time is over.
        {'$served', late, _} -> again(Call);
        {'$served', {clock, Now, Horizon}, Result} ->
            supervisorring_time:learn(Now, now_ms() - (Call#call.until - Call#call.timeout)),
            case Result =:= {failed, expired} andalso may_restamp(Now, Horizon, Call) of
                true -> attempt(restamp(max(Now, Horizon), Call));
                false -> result(Result)
            end;
        {'$served', Holder, Result} when is_pid(Holder), Call#call.receipt =/= none ->
            with_receipt(Call#call.receipt, {Holder, Key, Keep, Call#call.is_alone}, Result);
        {'$served', Holder, Result} ->
            is_pid(Holder) andalso Call#call.is_alone andalso
                supervisorring_remote:send_unordered(Holder, {'$forget', Key}),
            result(Result);
        DeferredReply -> DeferredReply
    catch
        exit:{{shutdown, {workers_died, Text}}, {supervisorring, call, _}} ->
            Call#call.retries_left =:= 0 andalso fail({cpp_fault, Text}),
            again(Call#call{retries_left = Call#call.retries_left - 1});
        exit:{Reason, {supervisorring, call, _}} ->
            is_final(Reason, Call) andalso fail(without_wrapper(Reason)),
            again(Call)
    end.

send(Request, Timeout, #call{sandbox = none, sup = Sup, id = Id, until = Until}) ->
    supervisorring_call:call(Sup, Id, Request, Timeout, Until);
send(Request, Timeout, #call{sandbox = Sandbox, sup = Sup, id = Id}) ->
    supervisorring_sandbox_calls:call({Sup, Id}, Request, Timeout, Sandbox).

%% The acknowledgements that this node owes are for the servers of the ring.
mode(#call{save = false, key = Key, sup = Sup, id = Id, sandbox = none}) when is_reference(Key) ->
    supervisorring_acks:take({Sup, Id});
mode(#call{save = Save}) ->
    Save.

%% A refused request may expire later, unless an earlier attempt may have run and been pruned.
may_restamp(Now, Horizon, #call{expires = Expires, pause = Pause}) ->
    Expires =< max(Now, Horizon) andalso (Pause =:= ?FIRST_PAUSE_MS orelse Expires > Horizon).

restamp(Now, #call{expires = Before, keep = Keep} = Call) ->
    Expires = supervisorring_envelope:expiry(Now + left(Call)),
    Call#call{expires = Expires, keep = Keep + Expires - Before}.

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

with_receipt(context, Receipt, Result) ->
    supervisorring_context:inner_reply(Receipt),
    result(Result);
with_receipt(reply, Receipt, Result) ->
    {'$receipt', Receipt, result(Result)}.

result({ok, Reply}) -> Reply;
result({failed, Reason}) -> fail(Reason).

-spec fail(Reason :: term()) -> no_return().
fail(Reason) -> exit({Reason, {supervisorring, call, []}}).

left(#call{until = Until}) -> max(0, Until - now_ms()).

now_ms() -> erlang:monotonic_time(millisecond).
