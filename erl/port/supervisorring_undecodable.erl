%% Fails the one request whose term cannot pass the port, in either direction.
%%
%% A caller gets the reason as its error, an exit reason is replaced by it, and a message that
%% nobody waits for is dropped. Each of them is logged.
%%
%% That covers an event that the port program returns as `unreadable', an event above 128 MiB, and a
%% command that the BEAM cannot decode.
-module(supervisorring_undecodable).

-export([unreadable/2, without_oversized/1, exit_reason/1, frame/1, beyond_otp/0]).

-type reason() :: {unsupported_term | message_too_large, Cause :: binary()}.
-type substitute() :: {input, supervisorring_protocol:event()}
                    | {order, supervisorring_protocol:command()}
                    | {attach_again, supervisorring_protocol:event()}.
-export_type([reason/0, substitute/0]).

%% The program halts on a larger frame.
-define(MAX_INPUT_BYTES, (128 bsl 20)).

%% What the program cannot decode

%% The program has returned these inputs, and could not decode the first of them.
-spec unreadable(Inputs :: binary(), Why :: binary()) -> [substitute()].
unreadable(Bytes, Why) ->
    [Input | Unread] = decode_all(Bytes),
    input(Input, {unsupported_term, Why}) ++ [{input, Each} || Each <- Unread].

decode_all(<<>>) ->
    [];
decode_all(Bytes) ->
    {Term, Used} = binary_to_term(<<131, Bytes/binary>>, [used]),
    [Term | decode_all(binary_part(Bytes, Used - 1, byte_size(Bytes) - Used + 1))].

%% Returns the substitutes for the inputs that no frame can hold, and the other inputs.
-spec without_oversized([supervisorring_protocol:event()]) ->
          {[substitute()], [supervisorring_protocol:event()]}.
without_oversized(Inputs) ->
    IsOversized = fun(Term) -> erlang:external_size(Term) > ?MAX_INPUT_BYTES end,
    case IsOversized(Inputs) of
        true ->
            {Oversized, Others} = lists:partition(IsOversized, Inputs),
            Reason = {message_too_large, <<"it is larger than 128 MiB">>},
            {lists:flatmap(fun(Input) -> input(Input, Reason) end, Oversized), Others};
        false ->
            {[], Inputs}
    end.

%% Returns what the program is told in place of the input, or the order that answers it.
-spec input(supervisorring_protocol:event(), reason()) -> [substitute()].
input({attach, _, _} = Attach, _Reason) ->
    [{attach_again, Attach}];
input(Input, {_, Cause} = Reason) ->
    logger:warning("supervisorring: the port program cannot take ~0tP: ~ts", [Input, 12, Cause]),
    fail_input(Input, Reason).

fail_input({request, ReqId, Function, Args}, Reason) ->
    [{order, {answer, ReqId, answer(Function, Args, Reason)}}];
fail_input({message, _, {'$gen_call', {Gate, {activate, _, _} = Ticket}, _}}, Reason) ->
    [{order, {send, Gate, {Ticket, {failed, Reason}}}}];
fail_input({message, To, {Label, {Caller, Tag}, _}}, Reason)
  when Label =:= '$gen_call'; Label =:= system ->
    [{order, fail_call(Caller, Tag, To, Reason)}];
fail_input({message, _, {'$gen_cast', {onnode, _Id, {Caller, Ref}, _Fun}}}, Reason) ->
    [{order, {send, Caller, {Ref, executed, {error, Reason}}}}];
fail_input({supervisor, #{name := Sup}}, Reason) ->
    [{order, {supervisor_refused, Sup, Reason}}];
fail_input({called, Id, _Result}, Reason) ->
    [{input, {called, Id, {error, Reason}}}];
fail_input({child_started, Sup, Token, {ok, Pid, _Info}}, Reason) ->
    [{input, {child_started, Sup, Token, {ok, Pid, Reason}}}];
fail_input({child_started, Sup, Token, _Failure}, Reason) ->
    [{input, {child_started, Sup, Token, {error, Reason}}}];
fail_input({handoff_done, Sup, Command, {raised, Function, _}}, Reason) ->
    [{input, {handoff_done, Sup, Command, {raised, Function, Reason}}}];
fail_input(Input, Reason)
  when element(1, Input) =:= child_exited; element(1, Input) =:= exit; element(1, Input) =:= down;
       element(1, Input) =:= supervisor_gone ->
    Last = tuple_size(Input),
    [{input, setelement(Last, Input, in_place_of(element(Last, Input), Reason))}];
fail_input(_Message, _Reason) ->
    [].

answer(Save, _Args, {_, Cause}) when Save =:= save_bytes; Save =:= commit_bytes ->
    {ok, {error, Cause}};
answer(Change, _Args, Reason) when Change =:= start_child; Change =:= terminate_child;
                                   Change =:= restart_child; Change =:= delete_child ->
    {ok, {error, Reason}};
answer(Function, Args, Reason) ->
    {exit, {Reason, {supervisorring, Function, Args}}}.

%% The tag of a call is also its monitor, so this message makes the call exit.
fail_call(Caller, Tag, Server, Reason) ->
    supervisorring_pending:answered(Tag),
    case Tag of
        [alias | Alias] -> {send, Alias, {'DOWN', Alias, process, Server, Reason}};
        Monitor -> {send, Caller, {'DOWN', Monitor, process, Server, Reason}}
    end.

%% Returns a substitute for a child's exit reason in the first input of a restarted program.
-spec exit_reason(term()) -> reason() | {shutdown, reason()} | atom().
exit_reason(Original) when is_atom(Original) ->
    Original;
exit_reason(Original) ->
    Text = unicode:characters_to_binary(io_lib:format("~0tP", [Original, 12])),
    in_place_of(Original, {unsupported_term, Text}).

%% A transient child must not be restarted after {shutdown, _}.
in_place_of({shutdown, _}, Reason) -> {shutdown, Reason};
in_place_of(_Original, Reason) -> Reason.

%% What this BEAM cannot decode

%% Returns the orders of a frame, with substitutes for those that binary_to_term/1 rejects. Raises
%% an error if the frame is no list in the external format.
-spec frame(binary()) -> [substitute()].
frame(Frame) ->
    try binary_to_term(Frame) of
        Orders -> [{order, Order} || Order <- Orders]
    catch
        error:badarg -> orders(Frame)
    end.

orders(<<131, 108, Count:32, Orders/binary>>) ->
    lists:flatmap(fun order/1, split(Count, Orders)).

order(Bytes) ->
    try [{order, binary_to_term(<<131, Bytes/binary>>)}]
    catch
        error:badarg ->
            Reason = beyond_otp(),
            Order = salvage(Bytes, 2, Reason),
            logger:warning("supervisorring: refused a term of the port program: ~0tP", [Order, 20]),
            fail_order(Order, Reason)
    end.

-spec beyond_otp() -> reason().
beyond_otp() ->
    Cause = iolist_to_binary(["OTP ", erlang:system_info(otp_release), " cannot decode it"]),
    {unsupported_term, Cause}.

fail_order({Send, To, Message}, Reason) when Send =:= send; Send =:= send_noconnect ->
    case Message of
        {[alias | _] = Tag, _Reply} -> [{order, fail_call(To, Tag, self(), Reason)}];
        {Tag, _Reply} when is_reference(Tag) -> [{order, fail_call(To, Tag, self(), Reason)}];
        _ when is_reference(To) -> [{order, fail_call(To, To, self(), Reason)}];
        _ -> []
    end;
fail_order({answer, ReqId, _Answer}, Reason) ->
    [{order, {answer, ReqId, {exit, Reason}}}];
fail_order(Order, Reason) ->
    case tuple_to_list(Order) of
        [Call, Id | _] when Call =:= call; Call =:= erpc; Call =:= run ->
            [{input, {called, Id, {error, Reason}}}];
        [Start, Sup, Token | _] when Start =:= start_child; Start =:= start_candidate ->
            [{input, {child_started, Sup, Token, {error, Reason}}}];
        [start_proxy, Sup, Token | _] ->
            [{input, {proxy_started, Sup, Token, {error, Reason}}}];
        _WithExitReason ->
            [{order, Order}]
    end.

%% Decodes the outer tuples, with the reason in place of each element that cannot be decoded.
salvage(<<104, Arity, Elements/binary>>, Depth, Reason) when Depth > 0 ->
    list_to_tuple([salvage(Element, Depth - 1, Reason) || Element <- split(Arity, Elements)]);
salvage(Bytes, _Depth, Reason) ->
    try binary_to_term(<<131, Bytes/binary>>)
    catch error:badarg -> Reason
    end.

split(0, _Bytes) ->
    [];
split(Count, Bytes) ->
    Rest = skip(1, Bytes),
    [binary_part(Bytes, 0, byte_size(Bytes) - byte_size(Rest)) | split(Count - 1, Rest)].

%% Skips N terms. It knows the tags that cnode/otp/term/encode.cpp writes.
skip(0, Rest) -> Rest;
skip(N, <<67, Fields:32, _, Rest/binary>>) -> skip(N + 1 + 2 * Fields, Rest);
skip(N, <<104, Arity, Rest/binary>>) -> skip(N - 1 + Arity, Rest);
skip(N, <<105, Arity:32, Rest/binary>>) -> skip(N - 1 + Arity, Rest);
skip(N, <<108, Length:32, Rest/binary>>) -> skip(N + Length, Rest);
skip(N, <<113, Rest/binary>>) -> skip(N + 2, Rest);
skip(N, <<116, Pairs:32, Rest/binary>>) -> skip(N - 1 + 2 * Pairs, Rest);
skip(N, <<Tag, Rest/binary>>) -> skip(N - 1, skip_leaf(Tag, Rest)).

skip_leaf(106, Rest) -> Rest;
skip_leaf(97, Rest) -> drop(1, Rest);
skip_leaf(98, Rest) -> drop(4, Rest);
skip_leaf(70, Rest) -> drop(8, Rest);
skip_leaf(119, <<Size, Rest/binary>>) -> drop(Size, Rest);
skip_leaf(110, <<Size, _Sign, Rest/binary>>) -> drop(Size, Rest);
skip_leaf(Tag, <<Size:16, Rest/binary>>) when Tag =:= 107; Tag =:= 118 -> drop(Size, Rest);
skip_leaf(109, <<Size:32, Rest/binary>>) -> drop(Size, Rest);
skip_leaf(Tag, <<Size:32, _, Rest/binary>>) when Tag =:= 77; Tag =:= 111 -> drop(Size, Rest);
skip_leaf(112, <<Size:32, Rest/binary>>) -> drop(Size - 4, Rest);
skip_leaf(89, Port) -> drop(8, skip(1, Port));
skip_leaf(Tag, PidOrPort) when Tag =:= 88; Tag =:= 120 -> drop(12, skip(1, PidOrPort));
skip_leaf(90, <<Words:16, Reference/binary>>) -> drop(4 + 4 * Words, skip(1, Reference)).

drop(Size, Bytes) -> binary_part(Bytes, Size, byte_size(Bytes) - Size).
