%% `Supervisorring.Crdt': the data of a GenServerring, as the package Crdtex has it, and the laws
%% that copies of it become the same by.
-module(crdt_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(proper_types, [exactly/1, frequency/1, list/1, oneof/1, range/2]).
-import(crdt_kit, [with_funs/1]).

-define(CRDT, 'Elixir.Supervisorring.Crdt').

%% As proper.hrl defines them, which is not where rebar3 looks for headers.
-define(FORALL(X, Type, Holds), proper:forall(Type, fun(X) -> Holds end)).
-define(LET(X, Type, Gen), proper_types:bind(Type, fun(X) -> Gen end, false)).

all() ->
    [everything_is_as_crdtex_does_it, what_crashes_crdtex_is_defined,
     the_order_and_number_of_merges_makes_no_difference, a_name_of_many_types_converges,
     what_was_removed_stays_removed_beside_another_type, removing_waits_for_what_a_context_knew,
     a_register_follows_its_own_clock, malformed_data_is_told, changes_turn_one_term_into_another,
     a_patch_goes_into_100_maps].

%% ---- beside Crdtex ------------------------------------------------------------------------------

everything_is_as_crdtex_does_it(_Config) ->
    Known = [Row || Row <- golden(), expected(Row) =/= crash],
    ?assert(length(Known) > 300),
    [?assertEqual(sorted(expected(Row)), sorted(again(Row))) || Row <- Known].

%% Mostly merges of what waits to be removed.
what_crashes_crdtex_is_defined(_Config) ->
    Crashes = [Row || Row <- golden(), expected(Row) =:= crash],
    ?assert(length(Crashes) > 5),
    [case {element(1, Row), again(Row)} of
         {merge, Merged} -> ?assertEqual(Merged, ?CRDT:merge(Merged, element(2, Row)));
         {update, {ok, _}} -> ok;
         {update, {error, {precondition, {not_present, _}}}} -> ok;
         {value, Value} -> ?assert(is_list(Value))
     end || Row <- Crashes].

golden() ->
    {ok, Rows} = file:consult(filename:join([ring_cluster:root(), "test/compat/golden",
                                             "crdtex-elixir1.14.txt"])),
    Rows.

expected(Row) -> element(tuple_size(Row), Row).

%% A value lists the fields of a map in the order of the VM's maps.
sorted(List) when is_list(List) -> lists:sort([sorted(Element) || Element <- List]);
sorted({Field, Value}) -> {Field, sorted(Value)};
sorted(Other) -> Other.

again({update, Crdt, none, Actor, Operation, _}) -> ?CRDT:update(Crdt, Actor, with_funs(Operation));
again({update, Crdt, Context, Actor, Operation, _}) ->
    ?CRDT:update(Crdt, Context, Actor, with_funs(Operation));
again({merge, Crdt, Other, _}) -> ?CRDT:merge(Crdt, Other);
again({value, Crdt, _}) -> ?CRDT:value(Crdt).

%% ---- laws ---------------------------------------------------------------------------------------

%% Three replicas live, and each state that any of them ever had is a message. Whoever gets all of
%% them has the same in the end.
the_order_and_number_of_merges_makes_no_difference(_Config) ->
    [always_converges(Type, operation(Type), 300) || Type <- [set, counter, flag, reg, map]].

%% All changes concern one name, so that its types meet often.
a_name_of_many_types_converges(_Config) ->
    always_converges(map, contested(1), 3000).

%% A failure shows the life that led to it.
always_converges(Type, Operation, Lives) ->
    ?assertEqual(true, proper:counterexample(?FORALL(Life, life(Operation), converges(Type, Life)),
                                             [{numtests, Lives}, {max_size, 25}, quiet]), Type).

converges(Type, Life) ->
    Start = maps:from_keys([a, b, c], ?CRDT:new(Type)),
    {#{a := A, b := B, c := C}, States} =
        lists:foldl(fun(Step, {Replicas, States}) ->
                        #{} = Now = live(Step, Replicas),
                        {Now, maps:values(Now) ++ States}
                    end, {Start, maps:values(Start)}, Life),
    All = merge_all([A, B, C]),
    Shuffled = [State || {_, State} <- lists:sort([{rand:uniform(), State}
                                                   || State <- States ++ States])],
    Same = [merge_all([C, B, A]), ?CRDT:merge(A, ?CRDT:merge(B, C)), ?CRDT:merge(All, B),
            ?CRDT:merge(All, All), merge_all(Shuffled)],
    [] =:= [Other || Other <- Same, seen(Other) =/= seen(All)]
        andalso ?CRDT:'valid?'(All).

merge_all([First | Rest]) -> lists:foldl(fun ?CRDT:merge/2, First, Rest).

%% What a user can tell two copies by, now and later.
seen(#{'__struct__' := 'Elixir.Crdtex.Map', vclock := Clock} = Map) ->
    {lists:sort(Clock), lists:sort(?CRDT:value(Map))};
seen(#{vclock := Clock} = Crdt) -> Crdt#{vclock := lists:sort(Clock)};
seen(Reg) -> Reg.

live({merge, To, From}, Replicas) ->
    Replicas#{To := ?CRDT:merge(maps:get(To, Replicas), maps:get(From, Replicas))};
%% A program gives each time once.
live({update, At, _From, {assign, _, Time}}, Replicas)
  when map_get(ts, map_get(At, Replicas)) =:= Time ->
    Replicas;
live({update, At, From, Operation}, Replicas) ->
    Context = case Replicas of
                  #{From := Known} -> ?CRDT:precondition_context(Known);
                  #{} -> nil
              end,
    try ?CRDT:update(maps:get(At, Replicas), Context, At, with_funs(Operation)) of
        {ok, Updated} -> Replicas#{At := Updated};
        {error, {precondition, _}} -> Replicas
    catch error:function_clause -> Replicas % this replica has data of another type there
    end.

life(Operation) ->
    Replica = oneof([a, b, c]),
    list(frequency([{2, {update, Replica, oneof([nobody, nobody, a, b, c]), Operation}},
                    {1, {merge, Replica, Replica}}])).

operation(set) ->
    Element = oneof([1, 1.0, x]),
    frequency([{3, {add, Element}}, {2, {remove, Element}}, {1, {add_all, list(Element)}},
               {1, {remove_all, list(Element)}},
               {1, {update, [{remove, Element}, {add, Element}]}}]);
operation(counter) ->
    oneof([increment, decrement, {increment, range(-3, 3)}, {decrement, range(-3, 3)}]);
operation(flag) ->
    oneof([enable, enable, disable]);
operation(reg) ->
    {assign, oneof([1, 1.0, x, "y"]), range(0, 5)};
operation(map) ->
    {update, list(oneof([field(Type) || Type <- [set, counter, flag, reg]]))}.

%% Sometimes a name has two types.
field(Type) ->
    Name = oneof([Type, Type, Type, any]),
    frequency([{3, {update, Name, operation(Type), exactly(?CRDT:new(Type))}},
               {1, {remove, Name}}]).

%% Depth is how many maps there may be within this one.
contested(Depth) ->
    Write = oneof([{update, any, operation(Type), exactly(?CRDT:new(Type))}
                   || Type <- [set, counter, flag, reg]]
                  ++ [{update, any, contested(Depth - 1), exactly(?CRDT:new(map))} || Depth > 0]),
    Remove = {remove, any},
    {update, frequency([{6, [Write]}, {2, [Remove]}, {2, [Remove, Write]}, {1, [Write, Remove]}])}.

%% ---- single rules -------------------------------------------------------------------------------

%% While b changes a field, a removes it, makes it anew with another type, and removes that too.
%% Only b's change is left, in whichever order a's states reach b.
what_was_removed_stays_removed_beside_another_type(_Config) ->
    Write = fun(Type, Operation) -> {update, x, Operation, fun() -> ?CRDT:new(Type) end} end,
    Change = fun(Map, Actor, Change) ->
                 {ok, Changed} = ?CRDT:update(Map, Actor, {update, [Change]}),
                 Changed
             end,
    Count = Write(counter, increment),
    [begin
         Shared = Change(?CRDT:new(map), a, First),
         AtB = Change(Shared, b, Second),
         Removed = Change(Shared, a, {remove, x}),
         Anew = Change(Removed, a, Other),
         Gone = Change(Anew, a, {remove, x}),
         [?assertEqual([{x, Left}], ?CRDT:value(merge_all([AtB | States])), {Other, States})
          || States <- [[Gone], [Anew, Gone], [Gone, Anew], [Removed, Anew, Gone]]
                       ++ [[Anew] || Stays] ++ [[Removed, Anew] || Stays]]
     end || {First, Second, Left, Stays, Others} <-
                [{Count, Count, 1, false,
                  [Write(set, {add, 1}), Write(flag, enable), Write(reg, {assign, 1})]},
                 %% A set also stays while the other type is there.
                 {Write(set, {add, 1}), Write(set, {add, 2}), [2], true,
                  [Count, Write(flag, enable), Write(reg, {assign, 1})]}],
            Other <- Others].

%% A replica is told to remove what it does not know yet, by somebody who has seen it elsewhere.
removing_waits_for_what_a_context_knew(_Config) ->
    {ok, Added} = ?CRDT:update(?CRDT:new(set), a, {add, x}),
    Context = ?CRDT:precondition_context(Added),
    {ok, Waiting} = ?CRDT:update(?CRDT:new(set), Context, b, {remove, x}),
    ?assertEqual([], ?CRDT:value(?CRDT:merge(Waiting, Added))),
    {ok, Again} = ?CRDT:update(Added, a, {add, x}),
    ?assertEqual([x], ?CRDT:value(?CRDT:merge(Waiting, Again))).

%% Two assignments in one microsecond, or after a clock that was ahead: the second was lost.
a_register_follows_its_own_clock(_Config) ->
    Ahead = erlang:system_time(microsecond) + 1000000000,
    {ok, First} = ?CRDT:update(?CRDT:new(reg), a, {assign, first, Ahead}),
    {ok, Second} = ?CRDT:update(First, a, {assign, second}),
    ?assertEqual(second, ?CRDT:value(?CRDT:merge(First, Second))),
    ?assertEqual(Ahead + 1, ?CRDT:value(Second, timestamp)).

malformed_data_is_told(_Config) ->
    {ok, Set} = ?CRDT:update(?CRDT:new(set), a, {add, x}),
    {ok, Counter} = ?CRDT:update(?CRDT:new(counter), a, increment),
    [?assert(?CRDT:'valid?'(Good)) || Good <- [Set, Counter, #{'__struct__' => 'Elixir.Mine'}]],
    [?assertNot(?CRDT:'valid?'(Bad), Bad)
     || Bad <- [nil, [], #{}, Set#{vclock := [{a, first}]}, Set#{vclock := [{a, 1}, {a, 2}]},
                Set#{vclock := [{a, 1} | b]}, Set#{vclock := []}, Set#{entries := #{x => []}},
                Set#{entries := [x]}, Set#{deferred := #{[] => [x]}}, Set#{more => 1},
                maps:remove(deferred, Set), Counter#{entries := #{a => {1, 1, -1}}},
                (?CRDT:new(flag))#{dots := [{a, 1}]}, (?CRDT:new(reg))#{ts := 1.0},
                %% C nodes refuse these, too. Taken here, they would part the ring.
                (?CRDT:new(reg))#{ts := 1 bsl 62}, Set#{vclock := [{a, 1 bsl 59}]},
                (?CRDT:new(map))#{entries := #{x => {#{}, Set}}}]].

%% Also in parts, of which each is a step on the way.
changes_turn_one_term_into_another(_Config) ->
    ?assert(proper:quickcheck(
              ?FORALL({Old, New, Bytes}, {tree(3), tree(3), range(20, 200)},
                      begin
                          Whole = supervisorring_patch:diff(Old, New),
                          Patch = fun(Patches) ->
                              lists:foldl(fun supervisorring_patch:patch/2, Old, Patches)
                          end,
                          New =:= Patch([Whole])
                              andalso New =:= Patch(supervisorring_patch:parts(Whole, Bytes))
                      end),
              [{numtests, 500}, quiet])).

%% A C node refused the deeper patch of a register's value, and every patch after it.
a_patch_goes_into_100_maps(_Config) ->
    [Old, New] = [lists:foldl(fun(_, Inner) -> #{k => Inner} end, Leaf, lists:seq(1, 150))
                  || Leaf <- [old, new]],
    Patches = supervisorring_patch:parts(supervisorring_patch:diff(Old, New), 20),
    ?assertEqual(100, lists:max(lists:map(fun patch_depth/1, Patches))),
    ?assertEqual(New, lists:foldl(fun supervisorring_patch:patch/2, Old, Patches)).

patch_depth({map, #{k := Inner}, []}) -> 1 + patch_depth(Inner);
patch_depth({set, _}) -> 0.

tree(0) -> oneof([1, x, #{}]);
tree(Depth) -> ?LET(Pairs, list({range(1, 8), tree(Depth - 1)}), maps:from_list(Pairs)).
