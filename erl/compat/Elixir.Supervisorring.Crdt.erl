%% @doc Data that several nodes change at once, and that becomes the same everywhere when it is
%% merged: sets, counters, flags, registers, and maps of these.
%%
%% They are the structs of the Elixir package `crdtex', with its operations, and need no package.
%% Who has it can mix its functions with these.
%%
%% `update' takes who makes the change: an actor, which is any term that nobody else uses, or a dot,
%% `{actor, number}', whose number is greater than all before it. An actor has to know what it has
%% done. A process that may start anew without its old state therefore uses `self()'.
%%
%% ```
%% set = Supervisorring.Crdt.new(:set)
%% {:ok, set} = Supervisorring.Crdt.update(set, self(), {:add, 1})
%% Supervisorring.Crdt.value(set)   # [1]
%% '''
%%
%% <ul>
%% <li>Set: `{:add, e}', `{:remove, e}', `{:add_all, list}', `{:remove_all, list}',
%%   `{:update, operations}'. An add wins over a remove that did not know of it.</li>
%% <li>Counter: `:increment', `:decrement', `{:increment, n}', `{:decrement, n}'.</li>
%% <li>Flag: `:enable', `:disable'. Enabling wins.</li>
%% <li>Register: `{:assign, value}', `{:assign, value, time}'. The latest wins.</li>
%% <li>Map: `{:update, changes}', where a change is `{:update, name, operation}',
%%   `{:update, name, operation, fn -> new end}' for a name that may not be there yet, or
%%   `{:remove, name}'. A change wins over a remove that did not know of it.</li>
%% </ul>
%%
%% Of several operations in one either all are done or none.
-module('Elixir.Supervisorring.Crdt').

-export([new/1, update/3, update/4, merge/2, value/1, value/2, precondition_context/1, 'valid?'/1]).
-export(['__info__'/1]).

-export_type([t/0, type/0, operation/0, context/0]).

-type type() :: set | counter | flag | reg | map.
%% The kind of a CRDT.

-type t() :: #{'__struct__' := module(), _ => _}.
%% A CRDT of any kind.

-type operation() :: term().
%% A change that `update' applies. The module's text lists them.

-type context() :: supervisorring_clock:t() | nil.
%% What a replica knew: `nil', or the answer of `precondition_context/1'.

-type error() :: {error, {precondition, {not_present, term()}}}.
%% The result of removing what is not there.

-define(SET, 'Elixir.Crdtex.Set').
-define(COUNTER, 'Elixir.Crdtex.Counter').
-define(FLAG, 'Elixir.Crdtex.Flag').
-define(REG, 'Elixir.Crdtex.Reg').
-define(MAP, 'Elixir.Crdtex.Map').

%% The greatest timestamp, of a clock in nanoseconds in the year 2116. C nodes take no greater one.
-define(LATEST, (1 bsl 62 - 1)).

-import(supervisorring_clock, [advance/2, covers/2, is_clock/1, join/2, meet/2, surviving/4,
                               unseen/2]).

%% @doc An empty set or map, a counter at 0, a flag that is off, a register with `nil'.
-spec new(type()) -> t().
new(set) -> empty(?SET);
new(counter) -> empty(?COUNTER);
new(flag) -> empty(?FLAG);
new(reg) -> empty(?REG);
new(map) -> empty(?MAP).

empty(?COUNTER) -> #{'__struct__' => ?COUNTER, vclock => [], entries => #{}};
empty(?REG) -> #{'__struct__' => ?REG, val => nil, ts => 0};
empty(?FLAG) -> #{'__struct__' => ?FLAG, vclock => [], dots => [], deferred => elements([])};
empty(Type) -> #{'__struct__' => Type, vclock => [], entries => #{}, deferred => #{}}.

%% @doc Does an operation; `{:error, {:precondition, {:not_present, e}}}' where something is to be
%% removed or changed that is not there.
-spec update(t(), supervisorring_clock:actor() | supervisorring_clock:dot(), operation()) ->
          {ok, t()} | error().
update(Crdt, Actor, Operation) ->
    update(Crdt, nil, Actor, Operation).

%% @doc The same, where removing and disabling concern only what the context knew. What the context
%% knew and this replica does not know yet is removed when it comes.
-spec update(t(), context(), supervisorring_clock:actor() | supervisorring_clock:dot(),
             operation()) -> {ok, t()} | error().
update(#{'__struct__' := ?SET} = Set, Context, Actor, Operation) ->
    update_set(Set, Context, Actor, Operation);
update(#{'__struct__' := ?COUNTER} = Counter, _Context, Actor, Operation) ->
    {ok, count(Counter, Actor, Operation)};
update(#{'__struct__' := ?FLAG, vclock := Clock0, dots := Dots} = Flag, _, Actor, enable) ->
    {Dot, Clock} = advance(Actor, Clock0),
    {ok, Flag#{vclock := Clock, dots := join([Dot], Dots)}};
update(#{'__struct__' := ?FLAG} = Flag, nil, _Actor, disable) ->
    {ok, Flag#{dots := []}};
update(#{'__struct__' := ?FLAG} = Flag, Context, _Actor, disable) ->
    {ok, disable(Flag, Context)};
update(#{'__struct__' := ?REG, ts := Last} = Reg, _Context, _Actor, {assign, Value}) ->
    Time = min(?LATEST, max(erlang:system_time(microsecond), Last + 1)),
    {ok, Reg#{val := Value, ts := Time}};
update(#{'__struct__' := ?REG, ts := Last} = Reg, _Context, _Actor, {assign, Value, Time}) ->
    case is_integer(Time) andalso Time > 0 andalso Time >= Last andalso Time =< ?LATEST of
        true -> {ok, Reg#{val := Value, ts := Time}};
        false -> {ok, Reg}
    end;
update(#{'__struct__' := ?MAP, vclock := Clock0} = Map, Context, Actor, {update, Changes}) ->
    {Dot, Clock} = advance(Actor, Clock0),
    each(Changes, Map#{vclock := Clock}, fun(Change, Now) -> change(Now, Context, Dot, Change) end).

%% @doc Both replicas' changes. In which order and how often replicas are merged makes no
%% difference.
-spec merge(t(), t()) -> t().
merge(Crdt, Crdt) ->
    Crdt;
merge(#{'__struct__' := ?REG} = Reg1, #{'__struct__' := ?REG} = Reg2) ->
    case wins(Reg1, Reg2) of
        true -> Reg1;
        false -> Reg2
    end;
merge(#{'__struct__' := ?FLAG, vclock := Clock1, dots := Dots1, deferred := Deferred1} = Flag,
      #{'__struct__' := ?FLAG, vclock := Clock2, dots := Dots2, deferred := Deferred2}) ->
    lists:foldl(fun(Context, Now) -> disable(Now, Context) end,
                Flag#{vclock := join(Clock1, Clock2),
                      dots := surviving(Dots1, Clock1, Dots2, Clock2), deferred := elements([])},
                list(Deferred1) ++ list(Deferred2));
merge(#{'__struct__' := Type, vclock := Clock1, entries := Entries1} = Crdt1,
      #{'__struct__' := Type, vclock := Clock2, entries := Entries2} = Crdt2) ->
    Merge = fun(Key, Entry1, Entry2) ->
                merge_entry(Type, Key, {Entry1, Clock1}, {Entry2, Clock2})
            end,
    replay(maps:get(deferred, Crdt1, #{}), maps:get(deferred, Crdt2, #{}),
           Crdt1#{vclock := join(Clock1, Clock2),
                  entries := merge_entries(Merge, Entries1, Entries2)});
merge(#{'__struct__' := Type1} = Crdt1, #{'__struct__' := Type2}) when Type1 > Type2 ->
    Crdt1;
merge(#{'__struct__' := _}, #{'__struct__' := _} = Crdt2) ->
    Crdt2.

%% Of values that are equal but not the same, the first with an integer for a float wins.
wins(#{val := Value1, ts := Time}, #{val := Value2, ts := Time}) when Value1 == Value2 ->
    number_kinds(Value1) >= number_kinds(Value2);
wins(#{val := Value1, ts := Time1}, #{val := Value2, ts := Time2}) ->
    {Time1, Value1} > {Time2, Value2}.

%% A tuple is less than a list, and the bits of a float tell the two zeros apart.
number_kinds(Float) when is_float(Float) -> {<<Float/float>>};
number_kinds([Head | Tail]) -> [number_kinds(Head) | number_kinds(Tail)];
number_kinds(Tuple) when is_tuple(Tuple) -> number_kinds(tuple_to_list(Tuple));
number_kinds(Map) when is_map(Map) -> maps:map(fun(_Key, Value) -> number_kinds(Value) end, Map);
number_kinds(_Other) -> [].

%% Merge gets `none' for what a side does not have, and answers it for what nobody has any more.
merge_entries(Merge, Entries1, Entries2) ->
    Both = maps:fold(fun(Key, Entry1, Entries) ->
                         case Entries2 of
                             #{Key := Entry1} -> Entries;
                             #{Key := Entry2} -> put(Key, Merge(Key, Entry1, Entry2), Entries);
                             #{} -> put(Key, Merge(Key, Entry1, none), Entries)
                         end
                     end, Entries1, Entries1),
    maps:fold(fun(Key, _Entry2, Entries) when is_map_key(Key, Entries1) -> Entries;
                 (Key, Entry2, Entries) -> put(Key, Merge(Key, none, Entry2), Entries)
              end, Both, Entries2).

put(Key, none, Entries) -> maps:remove(Key, Entries);
put(Key, Entry, Entries) -> Entries#{Key => Entry}.

%% An entry of each side with the side's clock.
merge_entry(?COUNTER, _Actor, {Entry1, _}, {Entry2, _}) when Entry1 =/= none, Entry2 =/= none ->
    max(Entry1, Entry2);
merge_entry(?COUNTER, Actor, {none, Clock}, Side2) ->
    merge_entry(?COUNTER, Actor, Side2, {none, Clock});
merge_entry(?COUNTER, Actor, {{Event, _, _} = Entry, _}, {none, Clock}) ->
    case covers(Clock, [{Actor, Event}]) of
        true -> none;
        false -> Entry
    end;
merge_entry(?SET, _Element, {Dots1, Clock1}, {Dots2, Clock2}) ->
    case surviving(dots(Dots1), Clock1, dots(Dots2), Clock2) of
        [] -> none;
        Dots -> Dots
    end;
merge_entry(?MAP, _Name, {Field1, Clock1}, {Field2, Clock2}) ->
    merge_field(Field1, Clock1, Field2, Clock2).

dots(none) -> [];
dots(Dots) -> Dots.

%% What was to be removed when it comes, and may have come.
replay(Deferred1, Deferred2, Merged) when Deferred1 =:= #{}, Deferred2 =:= #{} ->
    Merged;
replay(Deferred1, Deferred2, Merged) ->
    lists:foldl(fun({Context, Key}, Crdt0) ->
                    {ok, Crdt} = remove(Crdt0, Context, Key),
                    Crdt
                end, Merged#{deferred := #{}},
                [{Context, Key} || Deferred <- [Deferred1, Deferred2],
                                   {Context, Keys} <- maps:to_list(Deferred), Key <- list(Keys)]).

%% From a set or a map.
remove(#{entries := Entries} = Crdt, nil, Key) ->
    case Entries of
        #{Key := _} -> {ok, Crdt#{entries := maps:remove(Key, Entries)}};
        #{} -> {error, {precondition, {not_present, Key}}}
    end;
remove(#{vclock := Clock, entries := Entries0, deferred := Deferred0} = Crdt, Context, Key) ->
    Deferred = case covers(Clock, Context) of
                   true -> Deferred0;
                   false -> Deferred0#{Context => elements([Key | list(maps:get(Context, Deferred0,
                                                                                #{}))])}
               end,
    Entries = case Entries0 of
                  #{Key := Entry} -> put(Key, unknown_to(Context, Entry, Clock), Entries0);
                  #{} -> Entries0
              end,
    {ok, Crdt#{entries := Entries, deferred := Deferred}}.

%% What is left of an entry when all is removed that the context knew.
unknown_to(Context, {Dots0, Tombstone}, Clock) ->
    case maps:filter(fun(Dot, _Crdt) -> not covers(Context, [Dot]) end, Dots0) of
        Dots when Dots =:= #{} -> none;
        Dots -> {Dots, bury(as_type(tombstone_type(Dots), Tombstone), meet(Context, Clock))}
    end;
unknown_to(Context, Dots0, _Clock) ->
    case unseen(Dots0, Context) of
        [] -> none;
        Dots -> Dots
    end.

each([], Crdt, _Do) ->
    {ok, Crdt};
each([Operation | Rest], Crdt0, Do) ->
    case Do(Operation, Crdt0) of
        {ok, Crdt} -> each(Rest, Crdt, Do);
        {error, _} = Error -> Error
    end.

%% Elixir's `MapSet'.
elements(List) -> supervisorring_elixir:map_set(List).

%% A flag that was made as `%Crdtex.Flag{}' has a map there.
list(#{'__struct__' := 'Elixir.MapSet', map := Elements}) -> maps:keys(Elements);
list(Empty) when Empty =:= #{} -> [].

%% @doc What the user sees: a list of elements, a number, a boolean, any term, a list of
%% `{name, value}'.
-spec value(t()) -> term().
value(#{'__struct__' := ?SET, entries := Entries}) ->
    maps:keys(Entries);
value(#{'__struct__' := ?COUNTER, entries := Entries}) ->
    lists:sum([Up - Down || {_Event, Up, Down} <- maps:values(Entries)]);
value(#{'__struct__' := ?FLAG, dots := Dots}) ->
    Dots =/= [];
value(#{'__struct__' := ?REG, val := Value}) ->
    Value;
value(#{'__struct__' := ?MAP, entries := Entries}) ->
    [{Name, value(field(Field))} || {Name, Field} <- maps:to_list(Entries)].

%% @doc `:size' and `{:contains, e}' of a set, `:timestamp' of a register. All others: `value/1'.
-spec value(t(), Query :: term()) -> term().
value(#{'__struct__' := ?SET, entries := Entries}, size) -> map_size(Entries);
value(#{'__struct__' := ?SET, entries := Entries}, {contains, E}) -> is_map_key(E, Entries);
value(#{'__struct__' := ?REG, ts := Time}, timestamp) -> Time;
value(Crdt, _Query) -> value(Crdt).

%% @doc What this replica knows, for `update/4'. A register knows nothing: `nil'.
-spec precondition_context(t()) -> context().
precondition_context(#{vclock := Clock}) -> Clock;
precondition_context(#{'__struct__' := ?REG}) -> nil.

%% ---- sets ---------------------------------------------------------------------------------------

update_set(Set, Context, Actor, {update, Operations}) ->
    each(Operations, Set, fun(Operation, Now) -> update_set(Now, Context, Actor, Operation) end);
update_set(Set, Context, Actor, {add_all, Elements}) ->
    update_set(Set, Context, Actor, {update, [{add, Element} || Element <- Elements]});
update_set(Set, Context, Actor, {remove_all, Elements}) ->
    update_set(Set, Context, Actor, {update, [{remove, Element} || Element <- Elements]});
update_set(#{vclock := Clock0, entries := Entries} = Set, _Context, Actor, {add, Element}) ->
    {Dot, Clock} = advance(Actor, Clock0),
    {ok, Set#{vclock := Clock, entries := Entries#{Element => [Dot]}}};
update_set(Set, Context, _Actor, {remove, Element}) ->
    remove(Set, Context, Element).

%% ---- counters -----------------------------------------------------------------------------------

count(#{vclock := Clock0, entries := Entries} = Counter, ActorOrDot, Operation) ->
    {{Actor, Event}, Clock} = advance(ActorOrDot, Clock0),
    {_, Up, Down} = maps:get(Actor, Entries, {0, 0, 0}),
    Entry = case by(Operation) of
                By when By >= 0 -> {Event, Up + By, Down};
                By -> {Event, Up, Down - By}
            end,
    Counter#{vclock := lists:sort(Clock), entries := Entries#{Actor => Entry}}.

by(increment) -> 1;
by(decrement) -> -1;
by({increment, By}) when is_integer(By) -> By;
by({decrement, By}) when is_integer(By) -> -By.

%% ---- flags --------------------------------------------------------------------------------------

disable(#{vclock := Clock, dots := Dots, deferred := Deferred0} = Flag, Context) ->
    Deferred = case covers(Clock, Context) of
                   true -> Deferred0;
                   false -> elements([Context | list(Deferred0)])
               end,
    Flag#{dots := unseen(Dots, Context), deferred := Deferred}.

%% ---- maps ---------------------------------------------------------------------------------------
%%
%% A field holds what each change made of its data, `#{Dot => Crdt}', until a later change joins
%% them. Its tombstone is empty data whose clock knows what was removed while the field stayed.
%%
%% Concurrent changes may give a field several types. Removal concerns the name, whatever its type,
%% so what a clock says was removed has to be carried over from one type to another.

change(Map, Context, Dot, {update, Name, Operation}) ->
    change(Map, Context, Dot, {update, Name, Operation, nil});
change(#{vclock := Clock, entries := Entries} = Map, Context, Dot,
       {update, Name, Operation, New}) ->
    Found = case Entries of
                #{Name := Field} -> {ok, field(Field)};
                #{} when New =:= nil -> {error, {precondition, {not_present, Name}}};
                #{} -> {ok, New()}
            end,
    case Found of
        {ok, Crdt} ->
            case update(with_clock(Crdt, Clock), Context, Dot, Operation) of
                {ok, #{'__struct__' := Type} = Updated} ->
                    {ok, Map#{entries := Entries#{Name => {#{Dot => Updated}, empty(Type)}}}};
                {error, _} = Error ->
                    Error
            end;
        {error, _} = Error ->
            Error
    end;
change(Map, Context, _Dot, {remove, Name}) ->
    remove(Map, Context, Name).

%% The field's data. Of two types under one name the greater counts. A change of another type has
%% replaced all that it knew of, and so acts as a tombstone.
field({Dots, Tombstone}) ->
    Type = lists:max(types(Dots)),
    [First | Rest] = [as_type(Type, Crdt) || Crdt <- maps:values(Dots)],
    merge(as_type(Type, Tombstone), lists:foldl(fun merge/2, First, Rest)).

merge_field({Dots1, _} = Field1, Clock1, {Dots2, _} = Field2, Clock2) ->
    Left = maps:merge(left(Dots1, Dots2, Clock2), left(Dots2, Dots1, Clock1)),
    case map_size(Left) of
        0 ->
            none;
        _ ->
            Type = tombstone_type(Left),
            {Left, merge(tombstone(Type, Field2, Clock2), tombstone(Type, Field1, Clock1))}
    end;
merge_field(none, Clock1, Field2, Clock2) ->
    merge_field(Field2, Clock2, none, Clock1);
merge_field({Dots, Tombstone}, _Clock1, none, Clock2) ->
    case left(Dots, #{}, Clock2) of
        Left when Left =:= #{} -> none;
        Left -> {Left, bury(as_type(tombstone_type(Left), Tombstone), Clock2)}
    end.

%% The dots that the other side has, too, or does not know.
left(Dots, Others, Clock) ->
    maps:filter(fun(Dot, _Crdt) -> is_map_key(Dot, Others) orelse not covers(Clock, [Dot]) end,
                Dots).

types(Dots) -> [Type || #{'__struct__' := Type} <- maps:values(Dots)].

%% A register has no clock, so a tombstone is one only in a field of nothing but registers.
tombstone_type(Dots) ->
    case [Type || Type <- types(Dots), Type =/= ?REG] of
        [] -> ?REG;
        Types -> lists:max(Types)
    end.

%% One side's tombstone as data of this type. A side that has only registers in the field has
%% removed all other data that its map's clock knows.
tombstone(Type, {Dots, Tombstone}, Clock) ->
    case tombstone_type(Dots) of
        ?REG -> with_clock(empty(Type), Clock);
        _ -> as_type(Type, Tombstone)
    end.

%% Of data of another type only the clock is kept.
as_type(Type, #{'__struct__' := Type} = Crdt) ->
    Crdt;
as_type(Type, #{'__struct__' := Other, vclock := Clock})
  when Other =:= ?SET; Other =:= ?COUNTER; Other =:= ?FLAG; Other =:= ?MAP ->
    with_clock(empty(Type), Clock);
as_type(Type, _WithoutClock) ->
    empty(Type).

bury(#{'__struct__' := Type} = Tombstone, Clock) ->
    merge(Tombstone, with_clock(empty(Type), Clock)).

with_clock(#{vclock := _} = Crdt, Clock) -> Crdt#{vclock := Clock};
with_clock(Crdt, _Clock) -> Crdt.

%% ---- terms from elsewhere -----------------------------------------------------------------------

%% @doc Whether a term is data that can be merged without harm. Structs of other types are theirs to
%% judge.
-spec 'valid?'(term()) -> boolean().
'valid?'(#{'__struct__' := ?REG, val := _, ts := Time} = Reg) ->
    map_size(Reg) =:= 3 andalso is_integer(Time) andalso Time >= 0 andalso Time =< ?LATEST;
'valid?'(#{'__struct__' := ?COUNTER, vclock := Clock, entries := #{} = Entries} = Counter) ->
    map_size(Counter) =:= 3 andalso is_clock(Clock)
        andalso lists:all(fun(Entry) -> is_count(Entry, Clock) end, maps:to_list(Entries));
'valid?'(#{'__struct__' := ?FLAG, vclock := Clock, dots := Dots, deferred := Deferred} = Flag) ->
    map_size(Flag) =:= 4 andalso is_clock(Clock) andalso are_dots(Dots, Clock)
        andalso is_elements(Deferred)
        andalso lists:all(fun supervisorring_clock:is_clock/1, list(Deferred));
'valid?'(#{'__struct__' := Type, vclock := Clock, entries := #{} = Entries,
           deferred := #{} = Deferred} = Crdt) when Type =:= ?SET; Type =:= ?MAP ->
    map_size(Crdt) =:= 4 andalso is_clock(Clock)
        andalso lists:all(fun(Entry) -> is_entry(Type, Entry, Clock) end, maps:values(Entries))
        andalso lists:all(fun({Context, Keys}) -> is_clock(Context) andalso is_elements(Keys) end,
                          maps:to_list(Deferred));
'valid?'(#{'__struct__' := Type}) ->
    not lists:member(Type, [?SET, ?COUNTER, ?FLAG, ?REG, ?MAP]);
'valid?'(_Other) ->
    false.

is_count({Actor, {Event, Up, Down}}, Clock) ->
    are_dots([{Actor, Event}], Clock) andalso is_integer(Up) andalso Up >= 0
        andalso is_integer(Down) andalso Down >= 0;
is_count(_Other, _Clock) ->
    false.

is_entry(?SET, Dots, Clock) ->
    are_dots(Dots, Clock) andalso Dots =/= [];
is_entry(?MAP, {#{} = Dots, Tombstone}, Clock) ->
    map_size(Dots) > 0 andalso lists:all(fun(Dot) -> are_dots([Dot], Clock) end, maps:keys(Dots))
        andalso lists:all(fun 'valid?'/1, [Tombstone | maps:values(Dots)]);
is_entry(_Type, _Other, _Clock) ->
    false.

%% What the clock did not know could never be removed.
are_dots(Dots, Clock) ->
    is_clock(Dots) andalso covers(Clock, Dots).

is_elements(#{'__struct__' := 'Elixir.MapSet', map := #{}}) -> true;
is_elements(Other) -> Other =:= #{}.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
