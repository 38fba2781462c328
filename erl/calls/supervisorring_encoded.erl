%% Has the caller encode a large request for a C++ child, and decode its reply. No process between
%% the two copies the terms then, and a typed handler reads the bytes.
%% cnode/worker/child/encoded_call.h is the other side.
%%
%% A child in Erlang would not know the form, so the location cache has to have heard that this
%% instance does. A small request is encoded too if the caller's last large reply was to its kind.
-module(supervisorring_encoded).

-export([request/3, note_reply/3, outcome/1]).

%% Encoding pays from about so many elements on.
-define(MANY, 200).
%% A binary of this size is sent without a copy, unless it is encoded.
-define(LARGE_BINARY, 65536).
-define(HAS_NAME(Request), (is_atom(Request) orelse is_atom(element(1, Request)))).

%% Returns `plain' if the message has to be sent as it is.
-spec request(supervisorring:child_name(), pid(), Message :: term()) -> tuple() | plain.
request(Key, Pid, {'$request', Id, _, _, _, Inner} = Envelope) ->
    %% A server compares and remembers the terms of a call that has another kind of id.
    case (is_reference(Id) orelse is_outer(Id)) andalso request(Key, Pid, Inner) of
        Encoded when is_tuple(Encoded) -> setelement(6, Envelope, Encoded);
        _ -> plain
    end;
request(Key, Pid, Request) when ?HAS_NAME(Request) ->
    Name = name(Request),
    case (get(?MODULE) =:= {Key, Name} orelse is_large(Request)) andalso
             not is_internal(Name) andalso supervisorring_places:takes_encoded(Key, Pid) of
        true -> {'$encoded_call', Name, arguments(Request)};
        false -> plain
    end;
request(_Key, _Pid, _Request) ->
    plain.

name(Name) when is_atom(Name) -> Name;
name(Request) -> element(1, Request).

arguments(Name) when is_atom(Name) -> <<>>;
arguments(Request) -> term_to_binary(erlang:delete_element(1, Request), [{minor_version, 2}]).

%% Returns the outcome of a message that was sent as it is.
-spec note_reply(supervisorring:child_name(), Message :: term(), Outcome) -> Outcome
          when Outcome :: {reply, term()} | {gone, pid(), term()}.
note_reply(Key, {'$request', _, _, _, _, Inner}, Outcome) ->
    note_reply(Key, Inner, Outcome);
note_reply(Key, Request, {reply, Reply} = Outcome) when ?HAS_NAME(Request) ->
    _ = is_large(Reply) andalso put(?MODULE, {Key, name(Request)}),
    Outcome;
note_reply(_Key, _Request, Outcome) ->
    Outcome.

is_outer({'$blocked', _}) -> true;
is_outer(_Id) -> false.

is_internal(Name) -> lists:prefix("$", atom_to_list(Name)).

%% After `refused', no handler has run, and the message has to be sent as it is.
-spec outcome(Outcome) -> Outcome | refused when Outcome :: {reply, term()} | {gone, pid(), term()}.
outcome({reply, '$encoded_refused'}) -> refused;
outcome({reply, {'$served', _, {ok, '$encoded_refused'}}}) -> refused;
outcome({reply, {'$served', By, {ok, Reply}}}) -> {reply, {'$served', By, {ok, decode(Reply)}}};
outcome({reply, Reply}) -> {reply, decode(Reply)};
outcome(Gone) -> Gone.

decode({'$encoded_reply', Bytes}) when is_binary(Bytes) ->
    try binary_to_term(Bytes)
    catch
        error:badarg -> exit({supervisorring_undecodable:beyond_otp(), {supervisorring, call, []}})
    end;
decode(Reply) ->
    Reply.

%% It looks at no more than ?MANY elements, so a small call costs next to nothing.
is_large(Request) -> count(Request, ?MANY) =:= many.

-spec count(term(), Left) -> Left when Left :: non_neg_integer() | many | large_binary.
count(_Term, Verdict) when is_atom(Verdict) -> Verdict;
count(_Term, 0) -> many;
count([Head | Tail], Left) -> count(Tail, count(Head, Left - 1));
count(Term, Left) when tuple_size(Term) >= Left; 2 * map_size(Term) >= Left -> many;
count(Tuple, Left) when is_tuple(Tuple) -> count(tuple_to_list(Tuple), Left);
count(Map, Left) when is_map(Map) -> count(maps:values(Map), Left - map_size(Map));
count(Binary, _Left) when byte_size(Binary) >= ?LARGE_BINARY -> large_binary;
count(_Leaf, Left) -> Left.
