%% The row `distance': synced servers on BEAM members that are 80 ms apart, with the embedded store.
%% bench_quorum.erl has its options.
-module(bench_distance).

-export([rows/0]).

-import(bench_quorum, [ms/1, on/3]).

-define(ROUND_TRIP_MS, 80).
-define(SETTINGS, [{sync, true}]).
-define(TELLS, 1280).
-define(MOVED, 780).

rows() -> [{"distance", fun distance/1}].

distance(Dir) ->
    Requests = [[What, ", from a ", Who, ", ms"]
                || Who <- ["member", "client"],
                   What <- ["first save", "second save", "later save", "read", "cast/3"]],
    Labels = ["local save, all are near, us", "    one of three is far, us" | Requests] ++
        ["one stream of tells, a second", "a join that copies 20 MB, ms",
         "a graceful stop of 780 servers, ms"],
    bench_quorum:compare("round trips of 80 ms", Labels, bench_quorum:releases(), fun(Release) ->
        measure(Dir, Release#{flags => ["-epmd_module", "bench_wire"]})
    end).

measure(Dir, #{app := App} = Release) ->
    [{_, Contact} = A, B, C] = Members = bench_quorum:ring(Dir, Release, ?SETTINGS, 3),
    [Client, New] = [bench_quorum:beam(Release) || _ <- [1, 2]],
    All = [Client, New | Members],
    on(Client, start_client, [App, [Contact]]),
    [Local, Sender | _] = owned_by(A, A),
    [Warm, OfMember, OfClient, Target | _] = owned_by(A, B),
    _ = [on(Caller, each, [[Warm, Local, Sender, Target], update])
         || Caller <- [A, Client], _ <- [1, 2]],

    Save = fun() -> bench:median(on(A, times_us, [Local, lists:duplicate(15, update)])) end,
    Near = Save(),
    set_far([C], All),
    OneFar = Save(),

    set_far(All, All),
    Requests = requests(A, OfMember) ++ requests(Client, OfClient),
    Tells = 1000 * ?TELLS / ms(fun() -> on(A, stream, [Sender, Target, ?TELLS]) end),

    on(A, each, [bench_quorum:ids(200, 100000), update]),
    Join = ms(fun() ->
        bench_quorum:start(New, Dir, Release, [{join, [Contact]} | ?SETTINGS]),
        bench_quorum:await_owners([A], 4),
        bench_quorum:await_ready(New, Dir, Release)
    end),

    set_far([], All),
    Moved = lists:sublist(owned_by(A, New), ?MOVED),
    _ = [on(A, each, [Moved, update]) || _ <- [1, 2]],
    set_far(All, All),
    Stop = ms(fun() -> ok = erpc:call(element(2, New), supervisorring, leave, []) end),
    bench_quorum:stop(All),
    [Near, OneFar | Requests] ++ [Tells, Join, Stop].

requests(Caller, Id) ->
    [First, Second, Later, Read | Casts] =
        on(Caller, times_us, [Id, [update, update, update, has_been_updated, cast, cast, cast]]),
    [Us / 1000 || Us <- [First, Second, Later, Read, bench:median(Casts)]].

owned_by(Member, {_, Owner}) -> on(Member, owned_by, [Owner, bench_quorum:ids(6 * ?MOVED, 100)]).

%% Each of these is far from all others.
set_far(Far, All) ->
    [erpc:call(Node, bench_wire, set_round_trips,
               [[{Other, ?ROUND_TRIP_MS}
                 || {_, Other} = To <- All, lists:member(From, Far) orelse lists:member(To, Far)]])
     || {_, Node} = From <- All].
