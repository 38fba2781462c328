%% @doc The ring on this BEAM: who owns a child, answered in the caller's process.
%%
%% The program announces every change of the ring, which {@link put/1} takes. {@link owner/2} then
%% answers what the program would: the key is the SHA-1 of the external term of `{Sup, Id}', and its
%% owner the member of the first point that is not below it, wrapping to the first. Of equal points
%% that of the name that sorts first counts. Where a key's external form depends on the VM, the
%% answer is left to the program.
%%
%% The points live in an `atomics' array that a persistent term names. A change is written into the
%% half of the array that nobody reads, and one word then says which half counts. Readers take no
%% lock and copy nothing. The term itself changes only when an array has to grow: all processes are
%% scanned for an old one, which takes 50 to 100 ms for a heap of 390 MB.
%%
%% Supervisors with other owners ({@link restrict/2}) use further arrays, the slots. Those with the
%% same owners share one, as all do while a member joins.
%%
%% Lists and sets, which are asked for less often, are rows of an ets table. Its owner is the
%% process that calls {@link new/0}, which should live as long as the application.
-module(supervisorring_ring).

-export([new/0, clear/0, put/1, left/0, restrict/2, owner/2, up/0, up/1, nodes/0, view/0]).
-export([is_settled/0, has_own_owners/1, positions/1, position/1]).

-export_type([ring/0, format/0]).

-type format() :: 25 | 26.
%% The release of OTP whose external term format is hashed for placement.

-type ring() :: #{up := [node()], nodes := [node()], format := format(), settled := boolean(),
                  node_set := term(), up_set := term()}.
%% The members as this node knows them.

-define(POINTS_PER_MEMBER, 300).
%% Word 1 of the array: Version:40, Bits:6, Format:1; 0 while there is no ring. The lowest bit of
%% Version says which half counts; Bits is the binary logarithm of the number of buckets.
-define(STATE, 1).
%% Word 2: the version that was written last.
-define(VERSION, 2).
-define(HEADER, 2).
%% A point is three words: the first 43 bits of its digest and 16 bits of its member's index;
%% the next 59 bits; the last 58. All words are small integers.
-define(WORDS, 3).
-define(MAX_A, (1 bsl 43 - 1)).
-define(MAX_B, (1 bsl 59 - 1)).
-define(MAX_C, (1 bsl 58 - 1)).
-define(FIRST_CAPACITY, 2400).
-define(FIRST_FORMAT, 25).

%% @doc Makes the table; there is no ring until one is put.
-spec new() -> ok.
new() ->
    ok = clear(),
    ?MODULE = ets:new(?MODULE, [named_table, public, {read_concurrency, true}]),
    ok.

%% @doc Forgets the ring: from here on there is none.
-spec clear() -> ok.
clear() ->
    ok = no_points(),
    [follow_ring(Sup) || {{?MODULE, owners, Sup}, _} <- persistent_term:get()],
    case ets:whereis(?MODULE) of
        undefined -> ok;
        _ -> true = ets:delete_all_objects(?MODULE), ok
    end.

%% @doc Puts a ring in the place of the one before. One process at a time may do so.
-spec put(ring()) -> ok.
put(#{up := Up0, format := Format} = Ring) ->
    Up = lists:usort(Up0),
    FormatBefore = maps:get(format, view(), ?FIRST_FORMAT),
    case {has_points(), view()} of
        {true, #{up := Up, format := Format}} -> ok;
        {true, #{up := Before}} -> put_points(Up, Before, Format);
        _ -> put_points(Up, [], Format)
    end,
    [write_slot(Slot, Own, Format) || FormatBefore =/= Format, {Slot, Own} <- slots()],
    ets:insert(?MODULE, [{ring, Ring#{up := Up}}, {settled, maps:get(settled, Ring, false)}]),
    ok.

%% @doc This node has left the ring, and does not hear any more who is up.
-spec left() -> ok.
left() ->
    [follow_ring(Sup) || {Sup, _} <- restricted()],
    case view() of
        #{up := _} = View -> put(View#{up := []});
        _NoRing -> ok
    end.

%% @doc From here on the children of the supervisor belong to these up members, or to `all'. One of
%% weight 2 is named twice. The process that calls put/1 does so.
-spec restrict(supervisorring:sup(), all | [node()]) -> ok.
restrict(Sup, all) ->
    follow_ring(Sup),
    true = ets:delete(?MODULE, {owners, Sup}),
    ok;
restrict(Sup, Members) ->
    Slot = slot_for(Members),
    true = ets:insert(?MODULE, {{owners, Sup}, Members}),
    _ = has_own_owners(Sup) orelse persistent_term:put({?MODULE, owners, Sup}, atomics:new(1, [])),
    atomics:put(slot_cell(Sup), 1, Slot).

slot_for(Members) ->
    Slots = slots(),
    case lists:keyfind(Members, 2, Slots) of
        {Shared, _} ->
            Shared;
        false ->
            Used = [atomics:get(slot_cell(Sup), 1) || {Sup, _} <- restricted()],
            [Free | _] = lists:seq(1, length(Slots) + 1) -- Used,
            write_slot(Free, Members, maps:get(format, view(), ?FIRST_FORMAT)),
            true = ets:insert(?MODULE, {slots, lists:keystore(Free, 1, Slots, {Free, Members})}),
            Free
    end.

slots() -> stored(slots, []).

stored(Key, Default) -> proplists:get_value(Key, ets:lookup(?MODULE, Key), Default).

restricted() -> [{Sup, Members} || [Sup, Members] <- ets:match(?MODULE, {{owners, '$1'}, '$2'})].

follow_ring(Sup) -> [atomics:put(slot_cell(Sup), 1, 0) || has_own_owners(Sup)].

%% @doc The up members, in ascending order.
-spec up() -> [node()].
up() ->
    maps:get(up, view(), []).

%% @doc Those of them that own children of the supervisor.
-spec up(supervisorring:sup()) -> [node()].
up(Sup) ->
    try lists:usort(ets:lookup_element(?MODULE, {owners, Sup}, 2))
    catch error:badarg -> up()
    end.

%% @doc All members, up or not.
-spec nodes() -> [node()].
nodes() ->
    maps:get(nodes, view(), []).

%% @doc False while this member may run no children, as in a minority.
-spec is_settled() -> boolean().
is_settled() ->
    try ets:lookup_element(?MODULE, settled, 2)
    catch error:badarg -> false
    end.

%% @doc The ring as it was put last; an empty map when there is none.
-spec view() -> ring() | #{}.
view() ->
    try ets:lookup(?MODULE, ring) of
        [{ring, Ring}] -> Ring;
        [] -> #{}
    catch
        error:badarg -> #{}
    end.

%% @doc The member that owns the child, by the ring alone.
%%
%% `undecided' when there is no ring yet, nobody is up, the child waits for its node, or only the
%% program can place the id (supervisorring_key).
-spec owner(supervisorring:sup(), supervisorring:id()) -> node() | undecided.
owner(Sup, Id) ->
    case slot_cell(Sup) of
        none ->
            owner(ring_array(), Sup, Id);
        Cell ->
            Slot = atomics:get(Cell, 1),
            Owner = owner(slot_array(Slot), Sup, Id),
            %% The slot may have gone to other supervisors meanwhile.
            case atomics:get(Cell, 1) of
                Slot -> Owner;
                _ -> owner(Sup, Id)
            end
    end.

%% @doc False if the supervisor's children have always belonged to all up members.
-spec has_own_owners(supervisorring:sup()) -> boolean().
has_own_owners(Sup) ->
    slot_cell(Sup) =/= none.

ring_array() -> persistent_term:get(?MODULE, none).

slot_cell(Sup) -> persistent_term:get({?MODULE, owners, Sup}, none).

slot_array(0) -> ring_array();
slot_array(Slot) -> persistent_term:get({?MODULE, slot, Slot}, none).

owner(none, _Sup, _Id) ->
    undecided;
owner({Array, _Capacity, Half}, Sup, Id) ->
    case atomics:get(Array, ?STATE) of
        0 ->
            undecided;
        State ->
            Format = 25 + (State band 1),
            case supervisorring_key:has_digest(Id) of
                true -> look_up(Array, Half, State, place(Sup, Id, Format), Sup, Id);
                false -> undecided
            end
    end.

look_up(Array, Half, State, <<First:59, _:101>> = Digest, Sup, Id) ->
    Base = base((State bsr 7) band 1, Half),
    Version = State bsr 7,
    Index = case atomics:get(Array, Base + (First bsr (59 - (State bsr 1) band 63))) of
                Word when Word bsr 16 =:= Version -> Word band 16#ffff;
                Word when Word < 0 -> scan(Array, -Word, First bsr 16, Digest);
                _ -> 0
            end,
    Member = persistent_term:get({?MODULE, Index}, undecided),
    %% What was read may have been written to meanwhile, but only when the state has changed.
    case atomics:get(Array, ?STATE) of
        State -> Member;
        _ -> owner(Sup, Id)
    end;
look_up(_Array, _Half, _State, Node, Sup, _Id) ->
    case lists:member(Node, up(Sup)) of
        true -> Node;
        false -> undecided
    end.

%% The first point at or after Place that is not below the digest. There always is one: the last
%% is greater than all digests.
scan(Array, Place, First, Digest) ->
    Word = atomics:get(Array, Place),
    case Word bsr 16 of
        Point when Point > First -> Word band 16#ffff;
        Point when Point < First -> scan(Array, Place + ?WORDS, First, Digest);
        _ -> scan_equal(Array, Place, Word, First, Digest)
    end.

scan_equal(Array, Place, Word, First, <<_:43, Second:59, Third:58>> = Digest) ->
    case {atomics:get(Array, Place + 1), atomics:get(Array, Place + 2)} of
        Rest when Rest >= {Second, Third} -> Word band 16#ffff;
        _ -> scan(Array, Place + ?WORDS, First, Digest)
    end.

%% The program says where a pinned child lies; of one that waits for its node, which one that is.
place(Sup, Id, Format) ->
    case supervisorring_routing:pin(Sup, Id) of
        none -> supervisorring_key:digest({Sup, Id}, Format);
        Place -> Place
    end.

%% @doc The points of these members, each cut to a small integer as by {@link position/1}.
-spec positions([node()]) -> [{non_neg_integer(), node()}].
positions(Members) ->
    [{position(<<A:43, B:59, C:58>>), Member} || {A, B, C, Member} <- points(Members)].

%% @doc The beginning of a digest.
-spec position(Digest :: <<_:160>>) -> non_neg_integer().
position(<<First:59, _:101>>) -> First.

%% Writing

put_points([], _Before, _Format) ->
    no_points();
put_points(Up, Before, Format) ->
    Points = case Before -- Up of
                 Before -> points(Up);
                 Gone -> lists:merge(points_but_for(Gone, length(Before)), points(Up -- Before))
             end,
    Known = array_for(length(Points)),
    write_half(Known, Points, indexes(Up), Format),
    persistent_term:put(?MODULE, Known).

%% Into the half that nobody reads, which then counts.
write_half({Array, Capacity, Half}, Points, Indexes, Format) ->
    Version = atomics:get(Array, ?VERSION) + 1,
    Bits = bucket_bits(length(Points)),
    Base = base(Version band 1, Half),
    Tagged = maps:map(fun(_, Index) -> (Version bsl 16) bor Index end, Indexes),
    write(Array, Points, Tagged, Bits, Base, Base + bucket_room(Capacity)),
    atomics:put(Array, ?VERSION, Version),
    atomics:put(Array, ?STATE, (Version bsl 7) bor (Bits bsl 1) bor (Format - 25)).

%% Uses the array that the slot has, or a larger one. Without members there is no ring.
write_slot(Slot, Members, Format) ->
    Known = {Array, _, _} = array_for(?POINTS_PER_MEMBER * length(Members), slot_array(Slot)),
    case Members of
        [] -> atomics:put(Array, ?STATE, 0);
        _ -> write_half(Known, points(Members), indexes(Members), Format)
    end,
    persistent_term:put({?MODULE, slot, Slot}, Known).

has_points() ->
    Ring = ring_array(),
    Ring =/= none andalso atomics:get(element(1, Ring), ?STATE) =/= 0.

no_points() ->
    [atomics:put(Array, ?STATE, 0) || {Array, _, _} <- [ring_array()]],
    ok.

%% The points of these members, ascending. A point is its digest in three parts, and its member; of
%% equal ones that of the name that sorts first comes first.
points(Members) ->
    Seats = maps:groups_from_list(fun(Member) -> Member end, Members),
    lists:sort([point(atom_to_binary(Member), Number, Member)
                || {Member, Own} <- maps:to_list(Seats),
                   Number <- lists:seq(1, ?POINTS_PER_MEMBER * length(Own))]).

point(Name, Number, Member) ->
    Text = <<Name/binary, (integer_to_binary(Number))/binary>>,
    <<A:43, B:59, C:58>> = crypto:hash(sha, term_to_binary(Text)),
    {A, B, C, Member}.

%% The points that are there now, read back, without those of some members.
points_but_for(Gone, Members) ->
    {Array, Capacity, Half} = array_for(0),
    First = base(atomics:get(Array, ?VERSION) band 1, Half) + bucket_room(Capacity),
    Left = maps:from_keys(maps:values(maps:with(Gone, stored(indexes, #{}))), []),
    read_back(Array, First, First + ?WORDS * ?POINTS_PER_MEMBER * Members, Left, []).

read_back(_Array, First, First, _Gone, Points) ->
    Points;
read_back(Array, First, End, Gone, Points) ->
    Place = End - ?WORDS,
    Word = atomics:get(Array, Place),
    Index = Word band 16#ffff,
    case Gone of
        #{Index := _} ->
            read_back(Array, First, Place, Gone, Points);
        #{} ->
            Point = {Word bsr 16, atomics:get(Array, Place + 1), atomics:get(Array, Place + 2),
                     persistent_term:get({?MODULE, Index})},
            read_back(Array, First, Place, Gone, [Point | Points])
    end.

%% Points from Place on and, last, one that is greater than all digests and belongs to the first
%% point's member: the ring wraps. A bucket that holds a point names the place of its first; one
%% without names the member of the next point, and the version, so that a reader need not look
%% twice.
write(Array, [{_, _, _, Member} | _] = Points, Indexes, Bits, Base, Place) ->
    First = maps:get(Member, Indexes),
    {NextBucket, End} =
        lists:foldl(
          fun({A, B, C, Owner}, {Next, At}) ->
                  Index = maps:get(Owner, Indexes),
                  write_point(Array, At, A, B, C, Index),
                  {fill_to(Array, Base, Next, A bsr (43 - Bits), Index, At), At + ?WORDS}
          end, {0, Place}, Points),
    write_point(Array, End, ?MAX_A, ?MAX_B, ?MAX_C, First),
    fill(Array, Base, NextBucket, 1 bsl Bits, First).

write_point(Array, Place, A, B, C, Index) ->
    atomics:put(Array, Place, (A bsl 16) bor (Index band 16#ffff)),
    atomics:put(Array, Place + 1, B),
    atomics:put(Array, Place + 2, C).

fill_to(_Array, _Base, Next, Bucket, _Index, _Place) when Bucket < Next ->
    Next;
fill_to(Array, Base, Next, Bucket, Index, Place) ->
    fill(Array, Base, Next, Bucket, Index),
    atomics:put(Array, Base + Bucket, -Place),
    Bucket + 1.

fill(_Array, _Base, End, End, _Index) ->
    ok;
fill(Array, Base, Bucket, End, Index) ->
    atomics:put(Array, Base + Bucket, Index),
    fill(Array, Base, Bucket + 1, End, Index).

%% The array, or a larger one that takes its place when it has been written.
array_for(Count) ->
    array_for(Count, ring_array()).

array_for(Count, {_, Capacity, _} = Known) when Count =< Capacity -> Known;
array_for(Count, {Array, Capacity, _}) -> grown(Count, Capacity * 2, Array);
array_for(Count, none) -> grown(Count, ?FIRST_CAPACITY, none).

grown(Count, Capacity, Before) when Count > Capacity ->
    grown(Count, Capacity * 2, Before);
grown(_Count, Capacity, Before) ->
    Half = bucket_room(Capacity) + ?WORDS * (Capacity + 1),
    Array = atomics:new(?HEADER + 2 * Half, [{signed, true}]),
    %% A reader of a half that is being written finds an end, whatever it reads before.
    [write_point(Array, base(Number + 1, Half) - ?WORDS, ?MAX_A, ?MAX_B, ?MAX_C, 0)
     || Number <- [0, 1]],
    Before =/= none andalso atomics:put(Array, ?VERSION, atomics:get(Before, ?VERSION)),
    {Array, Capacity, Half}.

base(Number, Half) ->
    ?HEADER + 1 + Number * Half.

bucket_room(Capacity) ->
    1 bsl bucket_bits(Capacity).

%% Two to four buckets for each point.
bucket_bits(Points) ->
    bucket_bits(Points * 2, 1).

bucket_bits(Buckets, Bits) when 1 bsl Bits >= Buckets -> Bits;
bucket_bits(Buckets, Bits) -> bucket_bits(Buckets, Bits + 1).

%% Returns the numbers by which the arrays name members. A new member gets one that no array uses,
%% since each deploy may bring new names.
indexes(Members) ->
    Known = stored(indexes, #{}),
    case lists:usort(Members) -- maps:keys(Known) of
        [] ->
            Known;
        New ->
            Kept = maps:with(lists:append([Members, up() | [Own || {_, Own} <- slots()]]), Known),
            Free = lists:seq(1, map_size(Kept) + length(New)) -- maps:values(Kept),
            Added = lists:zip(New, lists:sublist(Free, length(New))),
            _ = [persistent_term:put({?MODULE, Index}, Member) || {Member, Index} <- Added],
            Indexes = maps:merge(Kept, maps:from_list(Added)),
            true = ets:insert(?MODULE, {indexes, Indexes}),
            Indexes
    end.
