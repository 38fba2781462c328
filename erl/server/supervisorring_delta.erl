%% Finds how an encoded record is spliced together from ranges of the previous one and new bytes.
%%
%% cnode/otp/util/delta.h has the format. Its source has the same search, and the reasons for the
%% constants.
-module(supervisorring_delta).

-export([between/2, between_parts/2]).

-define(ANCHOR_BYTES, 64).
-define(CONVINCING_BYTES, 4096).
-define(REALIGN_RADIUS, 16384).
-define(WIDE_SEARCHES, 16).
-define(WIDEST_RADIUS, 16#ffffff).
-define(BYTES_PER_CHANGE, 2048).

%% It begins at `from' before the change, and at `to' after it.
-record(match, {from :: non_neg_integer(), to :: non_neg_integer(), size :: non_neg_integer()}).
%% What the search may still spend.
-record(budget, {bytes :: integer(), changes :: integer(), wide_searches :: integer()}).

%% Returns `none' if the two differ too much.
-spec between(Before :: binary(), After :: binary()) -> binary() | none.
between(Before, After) ->
    Size = byte_size(After),
    Pair = {Before, After},
    Budget = #budget{bytes = Size div 4, changes = 16 + Size div ?BYTES_PER_CHANGE,
                     wide_searches = ?WIDE_SEARCHES},
    pieces(through(0, 0, 0, Pair), Budget, Pair, []).

%% Compares only whole parts. That suffices, and copies nothing, when the bulk of a state is in
%% binaries that have not changed.
-spec between_parts(Before :: erlang:iovec(), After :: erlang:iovec()) -> binary() | none.
between_parts(Before, After) -> parts(Before, After, 0, iolist_size(After) div 256, []).

parts([Same | Before], [Same | After], At, Room, Pieces) ->
    parts(Before, After, At + byte_size(Same), Room, range(At, byte_size(Same), Pieces));
parts([Old | Before], [New | After], At, Room, Pieces) when byte_size(New) =< Room ->
    parts(Before, After, At + byte_size(Old), Room - byte_size(New), literal(New, Pieces));
parts(_Before, [], _At, _Room, Pieces) ->
    encode(Pieces);
parts(_Before, _After, _At, _Room, _Pieces) ->
    none.

pieces(_Last, #budget{bytes = Room, changes = Left}, _Pair, _Pieces) when Room < 0; Left =:= 0 ->
    none;
pieces(#match{from = From, to = To, size = Size}, _Budget, {_, After}, Pieces)
  when To + Size =:= byte_size(After) ->
    encode(range(From, Size, Pieces));
pieces(#match{from = From, size = Size} = Last, Budget, {_, After} = Pair, Pieces) ->
    {Found, #budget{bytes = Room, changes = Changes} = Left} = next(Last, Budget, Pair),
    Next = case Found of none -> #match{from = 0, to = byte_size(After), size = 0}; _ -> Found end,
    New = binary_part(After, reach(Last), Next#match.to - reach(Last)),
    pieces(Next, Left#budget{bytes = Room - byte_size(New), changes = Changes - 1}, Pair,
           literal(New, range(From, Size, Pieces))).

next(Last, #budget{bytes = Room, wide_searches = Wide} = Budget, Pair) ->
    case later(Last, 16, Room, Pair) of
        #match{size = Size} = Later when Size >= ?CONVINCING_BYTES ->
            {Later, Budget};
        #match{} = Later when Last#match.size < ?CONVINCING_BYTES, Wide > 0 ->
            {further(anchored(Last, 0, ?WIDEST_RADIUS, Pair), Later),
             Budget#budget{wide_searches = Wide - 1}};
        Later ->
            {further(anchored(Last, 0, ?REALIGN_RADIUS, Pair), Later), Budget}
    end.

further(One, Other) ->
    case reach(One) >= reach(Other) of true -> One; false -> Other end.

reach(none) -> 0;
reach(#match{to = To, size = Size}) -> To + Size.

later(_Last, Skip, Room, _Pair) when Skip > Room ->
    none;
later(Last, Skip, Room, Pair) ->
    case anchored(Last, Skip, 64 * Skip, Pair) of
        none -> later(Last, 2 * Skip, Room, Pair);
        Match -> Match
    end.

%% Seeks the bytes that stand Skip behind the last match, ever further from their own place.
anchored(#match{from = From, size = Size} = Last, Skip, Widest, {Before, After} = Pair) ->
    Centre = From + Size + Skip,
    To = reach(Last) + Skip,
    case {anchor(After, To), anchor(Before, Centre)} of
        {none, _} -> none;
        {Same, Same} -> through(Centre, To, Skip, Pair);
        {Anchor, _} ->
            case seek(binary:compile_pattern(Anchor), Centre, ?ANCHOR_BYTES, Widest, Before) of
                none -> none;
                Found -> through(Found, To, Skip, Pair)
            end
    end.

anchor(Bytes, At) when At + ?ANCHOR_BYTES > byte_size(Bytes) -> none;
anchor(Bytes, At) -> binary_part(Bytes, At, ?ANCHOR_BYTES).

seek(Pattern, Centre, Radius, Widest, Before) ->
    End = min(byte_size(Before), Centre + Radius + ?ANCHOR_BYTES),
    First = min(End, max(0, Centre - Radius)),
    case binary:match(binary_part(Before, First, End - First), Pattern) of
        {At, _} -> First + At;
        nomatch when Radius =:= Widest; End - First =:= byte_size(Before) -> none;
        nomatch -> seek(Pattern, Centre, min(16 * Radius, Widest), Widest, Before)
    end.

%% Returns the longest match through these positions that begins at most MostBack bytes earlier.
through(From, To, MostBack, {Before, After} = Pair) ->
    Back = case min(MostBack, From) of
               0 -> 0;
               Size -> binary:longest_common_suffix([binary_part(Before, From, -Size),
                                                     binary_part(After, To, -Size)])
           end,
    Most = min(byte_size(Before) - From, byte_size(After) - To),
    #match{from = From - Back, to = To - Back, size = Back + common(From, To, Most, 32768, Pair)}.

%% Comparing blocks is many times faster than binary:longest_common_prefix/1.
common(_From, _To, _Most, 0, _Pair) ->
    0;
common(From, To, Most, Step, {Before, After} = Pair)
  when Step =< Most, binary_part(Before, From, Step) =:= binary_part(After, To, Step) ->
    Step + common(From + Step, To + Step, Most - Step, Step, Pair);
common(From, To, Most, Step, Pair) ->
    common(From, To, Most, Step div 8, Pair).

%% The pieces are gathered with the last one first.
range(_At, 0, Pieces) -> Pieces;
range(At, More, [{First, Size} | Pieces]) when First + Size =:= At ->
    [{First, Size + More} | Pieces];
range(At, Size, Pieces) -> [{At, Size} | Pieces].

literal(<<>>, Pieces) -> Pieces;
literal(Bytes, Pieces) -> [Bytes | Pieces].

encode(Pieces) -> iolist_to_binary([encode_piece(Piece) || Piece <- lists:reverse(Pieces)]).

encode_piece({At, Size}) -> <<0, Size:24, At:24>>;
encode_piece(Bytes) -> [<<1, (byte_size(Bytes)):24>>, Bytes].
