%% A copy of each supervisor's hash ring, on a node that does not run the supervisor.
%%
%% With it, a first request goes straight to the owner. The copy may be outdated, so a guess is only
%% for requests that the wrong member refuses or passes on, and that can be repeated.
%% cnode/api/calls/owner_guesses.h is the same in C++.
%%
%% A copy is renewed at most once a second.
%%
%% A client that has been idle for a second needs one more round trip, to check that the member
%% still answers. A first cast to a server that the caller's node has not used yet also takes one
%% more.
-module(supervisorring_owners).

-export([new/0, guess/2, find/3, distrust/1, has_gate/2]).

-record(ring, {answer :: answer(),
               format :: supervisorring_ring:format(),
               beams :: [node()],
               points :: gb_trees:tree(position(), node())}).

%% That of supervisorring:owners/1. A member is named once for each unit of its weight.
-type answer() :: {supervisorring_ring:format(), Seats :: [node(), ...], Beams :: [node()]}.
-type position() :: non_neg_integer().
-export_type([answer/0]).

%% A failover takes longer, so a copy of this age is wrong only about as often as a member's ring.
-define(FRESH_MS, 1000).

%% Creates the table of {Sup, RenewedAt} for the calling process.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {read_concurrency, true}]),
    ok.

%% Returns a connected member at once. Who uses a `stale' one has to check it with find/3 meanwhile,
%% since it may have been fenced long ago.
-spec guess(supervisorring:sup(), supervisorring:id()) -> {fresh | stale, node()} | none.
guess(Sup, Id) ->
    case {age(Sup), owner(Sup, Id)} of
        {Age, Owner} when Age =:= none; Owner =:= undecided -> none;
        Guess -> Guess
    end.

%% Returns a connected member by a fresh copy, which takes a round trip at most once a second.
-spec find(supervisorring:sup(), supervisorring:id(), timeout()) -> node() | undecided.
find(Sup, Id, Timeout) ->
    case ets:whereis(?MODULE) =/= undefined andalso
             (age(Sup) =:= fresh orelse renew(Sup, Timeout)) of
        true -> owner(Sup, Id);
        false -> undecided
    end.

%% A guess has led nowhere, so the copy is renewed before it is used again.
-spec distrust(supervisorring:sup()) -> ok.
distrust(Sup) ->
    try ets:delete(?MODULE, Sup) of true -> ok
    catch error:badarg -> ok
    end.

-spec has_gate(supervisorring:sup(), node()) -> boolean().
has_gate(Sup, Node) ->
    case persistent_term:get({?MODULE, Sup}, none) of
        #ring{beams = Beams} -> lists:member(Node, Beams);
        none -> false
    end.

%% A client that has not started the application has no table.
age(Sup) ->
    try now_ms() - ets:lookup_element(?MODULE, Sup, 2) of
        Ms when Ms < ?FRESH_MS -> fresh;
        _ -> stale
    catch
        error:badarg -> none
    end.

renew(Sup, Timeout) ->
    Asked = now_ms(),
    keep(Sup, ask(supervisorring_client:contact(Sup), Sup, min(Timeout, ?FRESH_MS))),
    try ets:insert(?MODULE, {Sup, Asked})
    catch error:badarg -> false
    end.

%% Any trouble shows in the lookup that follows.
ask(none, _Sup, _Timeout) ->
    undecided;
ask({ok, Member}, Sup, Timeout) ->
    Ask = fun() ->
        Request = erpc:send_request(Member, supervisorring, owners, [Sup]),
        supervisorring_affinity:check(supervisorring_affinity:ask(Member)),
        erpc:receive_response(Request)
    end,
    try supervisorring_step:run(Member, Ask, Timeout, []) of
        {ok, Answer} -> Answer;
        {error, _} -> undecided
    catch
        _:_ -> undecided
    end.

%% The term changes only with the ring, since each change has all processes scanned.
keep(Sup, {Format, [_ | _] = Seats, Beams} = Answer) ->
    case persistent_term:get({?MODULE, Sup}, none) of
        #ring{answer = Answer} -> ok;
        _ ->
            Points = gb_trees:from_orddict(lists:ukeysort(1, supervisorring_ring:positions(Seats))),
            Ring = #ring{answer = Answer, format = Format, beams = Beams, points = Points},
            persistent_term:put({?MODULE, Sup}, Ring)
    end;
keep(Sup, _Undecided) ->
    _ = persistent_term:erase({?MODULE, Sup}),
    ok.

%% The setup of a connection to a member that has gone can take seconds.
owner(Sup, Id) ->
    Ring = persistent_term:get({?MODULE, Sup}, none),
    Owner = Ring =/= none andalso supervisorring_key:has_digest(Id) andalso
        at(supervisorring_key:digest({Sup, Id}, Ring#ring.format), Ring#ring.points),
    case lists:member(Owner, nodes(connected)) of
        true -> Owner;
        false -> undecided
    end.

at(Digest, Points) ->
    case gb_trees:next(gb_trees:iterator_from(supervisorring_ring:position(Digest), Points)) of
        {_Position, Member, _Rest} -> Member;
        none -> element(2, gb_trees:smallest(Points))
    end.

now_ms() -> erlang:monotonic_time(millisecond).
