%% Remembers for a caller that a gate holds a cast of it, so that its next requests stay behind.
%%
%% A gate holds casts for a child that is paused or does not run. If the child then starts on
%% another member, the gate passes them on only later, and a request that went straight there would
%% overtake them. So the caller's next cast goes to the same gate, and its next call waits until
%% that gate holds nothing for the child.
%%
%% The notes are in the caller's dictionary. A member that is down counts as holding nothing.
-module(supervisorring_held_casts).

-export([waits_at/2, taken_by/2, is_noted/1, holder/2, await/2, hand_over/1, forget/1]).

-type name() :: supervisorring:child_name().

-record(note, {gate :: node(),
               %% The child does not run, so the cast may be left with one owner after another.
               may_travel = false :: boolean(),
               until = 0 :: supervisorring_deadline:t()}).

%% By then a gate has dropped the cast (supervisorring_waiting).
-define(NOTE_MS, 31000).
-define(POLL_MS, 10).
-define(ASK_MS, 500).
%% Every request asks this, and hardly any caller has a note.
-define(HAS_NOTES, (get(?MODULE) =/= undefined)).

%% Notes that a cast waits at that owner for a child that does not run.
-spec waits_at(name(), node()) -> ok.
waits_at(Name, Owner) -> renew(Name, #note{gate = Owner, may_travel = true}).

%% Notes a cast that the gate has accepted, if it holds it. A gate holds none while it has lent the
%% child, which spares nearly all casts the question.
-spec taken_by(name(), node()) -> ok.
taken_by(Name, Gate) ->
    case note(Name) of
        #note{} = Note ->
            renew(Name, Note);
        none ->
            case supervisorring_places:is_at(Name, Gate) orelse
                     ask(Gate, Name, ?ASK_MS) =:= nothing of
                true -> ok;
                false -> renew(Name, #note{gate = Gate})
            end
    end.

-spec is_noted(name()) -> boolean().
is_noted(Name) -> ?HAS_NOTES andalso note(Name) =/= none.

%% Returns the member whose gate still holds the caller's casts. It waits while they are passed on.
-spec holder(name(), supervisorring_deadline:t()) -> {gate, node()} | none | timeout.
holder(Name, Until) -> poll(Name, Until, [passing_on]).

%% Waits until no gate holds them.
-spec await(name(), supervisorring_deadline:t()) -> none | done | timeout.
await(Name, Until) ->
    case ?HAS_NOTES andalso is_noted(Name) andalso poll(Name, Until, [passing_on, holding]) of
        false -> none;
        none -> done;
        _ -> timeout
    end.

%% Has the caller's courier wait in its place, before the casts that the caller gives it next.
-spec hand_over(name()) -> ok.
hand_over(Name) ->
    case ?HAS_NOTES andalso note(Name) of
        #note{until = Until} = Note ->
            forget(Name),
            Await = fun(Given) -> store(Name, Given), _ = await(Name, Until), forget(Name) end,
            supervisorring_cast_queue:hold(Name, Note, Await);
        _ ->
            ok
    end.

-spec forget(name()) -> ok.
forget(Name) ->
    _ = case maps:remove(Name, notes()) of
            Empty when map_size(Empty) =:= 0 -> erase(?MODULE);
            Rest -> put(?MODULE, Rest)
        end,
    ok.

poll(Name, Until, Awaited) ->
    case locate(Name, note(Name), Until) of
        none ->
            none;
        {Gate, Answer} ->
            case {lists:member(Answer, Awaited), supervisorring_deadline:left(Until)} of
                {false, _} when Answer =:= holding -> {gate, Gate};
                {_, 0} -> timeout;
                {_, Left} -> timer:sleep(min(?POLL_MS, Left)), poll(Name, Until, Awaited)
            end
    end.

locate(_Name, none, _Until) ->
    none;
locate(Name, #note{gate = Noted, may_travel = MayTravel} = Note, Until) ->
    Others = [Node || MayTravel, Node <- nodes([this, connected]) -- [Noted],
                      supervisorring_routing:has_gate(Node) =:= true],
    case first_holder([Noted | Others], Name, min(Until, Note#note.until)) of
        none -> forget(Name), none;
        {Gate, _} = Found -> store(Name, Note#note{gate = Gate}), Found
    end.

first_holder([], _Name, _Until) ->
    none;
first_holder([Gate | Others], Name, Until) ->
    case ask(Gate, Name, supervisorring_deadline:left(Until)) of
        nothing -> first_holder(Others, Name, Until);
        Answer -> {Gate, Answer}
    end.

-spec ask(node(), name(), timeout()) -> holding | passing_on | timeout | nothing.
ask(Gate, Name, Timeout) ->
    Way = {way, Name, nobody},
    try lists:member(Gate, nodes([this, connected])) andalso
            supervisorring_step:call({supervisorring_gate, Gate}, Way, Timeout, [down]) of
        Held when Held =:= hold; Held =:= full -> holding;
        again -> passing_on;
        _ -> nothing
    catch
        exit:{timeout, _} -> timeout;
        exit:_GateIsGone -> nothing
    end.

note(Name) ->
    case notes() of
        #{Name := #note{until = Until} = Note} ->
            case supervisorring_deadline:left(Until) of
                0 -> forget(Name), none;
                _ -> Note
            end;
        #{} ->
            none
    end.

renew(Name, Note) -> store(Name, Note#note{until = supervisorring_deadline:from_timeout(?NOTE_MS)}).

store(Name, Note) ->
    Notes = notes(),
    Kept = case is_map_key(Name, Notes) of true -> Notes; false -> swept(Notes) end,
    _ = put(?MODULE, Kept#{Name => Note}),
    ok.

%% A caller may never use a name again. It sweeps only at powers of two, to keep the cost linear.
swept(Notes) when map_size(Notes) band (map_size(Notes) - 1) =:= 0 ->
    maps:filter(fun(_, #note{until = Until}) -> supervisorring_deadline:left(Until) > 0 end, Notes);
swept(Notes) ->
    Notes.

notes() ->
    case get(?MODULE) of
        undefined -> #{};
        Notes -> Notes
    end.
