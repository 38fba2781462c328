%% Rings whose members run on several releases of Debian: this machine's, which has OTP 25, and
%% those in the folders that $RELEASES names. run.sh makes them, and runs this.
-module(releases_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(dropin_kit, [await_one_of_each/2, await_up/1, start_mixed/1, lines/2]).
-import(ring_cluster, [in/2]).

-define(SUP, 'Elixir.MixedSup').

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [an_upgrade_between_new_releases_keeps_every_count,
     an_old_release_and_a_new_one_refuse_each_other,
     the_upgrade_from_an_old_release_stops_all].

init_per_suite(Config) ->
    ?assertEqual("25", erlang:system_info(otp_release)),
    [{new, string:lexemes(os:getenv("RELEASES"), " ")} | Config].

end_per_suite(_Config) -> ok.

an_upgrade_between_new_releases_keeps_every_count(Config) ->
    [Older | _] = New = proplists:get_value(new, Config),
    First = beam("new1", Older, []),
    Second = beam("new2", lists:last(New), [First]),
    Program = program("cpp1", First),
    settle([First, Second], [Program]),
    Counts = in(First, fun count/0),
    ?assertEqual(Counts, in(Second, fun counts/0)),
    stop(First),
    Upgraded = beam("new1", lists:last(New), [Second]),
    settle([Upgraded, Second], [Program]),
    ?assertEqual(Counts, in(Upgraded, fun counts/0)),
    %% One that is killed takes the counts of its children with it, and no child.
    ring_cluster:kill(Program),
    settle([Upgraded, Second], []).

an_old_release_and_a_new_one_refuse_each_other(Config) ->
    Sites = [here, lists:last(proplists:get_value(new, Config))],
    Rings = [beam("ring" ++ integer_to_list(N), Site, []) || {N, Site} <- lists:enumerate(Sites)],
    [begin
         Refused = beam("refused" ++ integer_to_list(N), Site, [Ring]),
         eventually:eventually(fun() -> length(lines(Refused, "they disagree")) end, 1)
     end || {N, Site, Ring} <- lists:zip3([1, 2], Sites, lists:reverse(Rings))].

%% As guides/operate/operations.md says it.
the_upgrade_from_an_old_release_stops_all(Config) ->
    New = lists:last(proplists:get_value(new, Config)),
    {Beams, Program} = ring(here),
    stop(Program),
    [stop(Beam) || Beam <- Beams],
    ring(New).

%% Two BEAMs of that release and a C++ node, with all children.
ring(Site) ->
    First = beam("up1", Site, []),
    Second = beam("up2", Site, [First]),
    Program = program("cpp2", First),
    settle([First, Second], [Program]),
    {[First, Second], Program}.

%% Site: here, or the folder of a release.
beam(Name, Site, Join) ->
    Where = case Site of
                here -> Name;
                _ -> {Name, #{host => "127.0.0.1", enter => ["chroot", Site]}}
            end,
    Beam = ring_cluster:start_dropin(Where, #{join => [Node || #{node := Node} <- Join]}),
    ring_cluster:legacy_modules(Beam),
    Beam.

program(Name, #{node := Node}) ->
    Source = atom_to_list(Node),
    ring_cluster:start_ringnode(Name, ["--join", Source, "--supervisor", "MixedSup@" ++ Source]).

%% In order: children are handed over.
stop(#{peer := _} = Beam) ->
    ok = in(Beam, fun() -> application:stop(supervisorring) end),
    ring_cluster:stop_beam(Beam);
stop(#{node := Node} = Program) ->
    {0, _} = ring_cluster:command(Node, ["leave"]),
    0 = ring_cluster:await_exit(Program).

%% All are up, and every child runs once. The BEAMs that are new start the supervisor.
settle(Beams, Programs) ->
    [in(Beam, fun() -> whereis(?SUP) =:= undefined andalso ?SUP:start() end) || Beam <- Beams],
    [eventually:eventually(Beam, fun() -> ring_view:up(node()) end, names(Beams ++ Programs))
     || Beam <- Beams],
    await_one_of_each(hd(Beams), Beams ++ Programs).

names(Members) ->
    lists:sort([Node || #{node := Node} <- Members]).

%% Gives every child another count.
count() ->
    [supervisorring:cast(?SUP, Id, {set, N}) || {N, Id} <- lists:enumerate(100, ?SUP:ids())],
    counts().

counts() ->
    [{Id, supervisorring:call(?SUP, Id, get)} || Id <- ?SUP:ids()].
