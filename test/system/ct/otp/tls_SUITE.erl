%% C++ nodes and BEAMs that speak TLS with each other, as -proto_dist inet_tls does; and who is
%% refused, by what line.
-module(tls_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/3]).
-import(tls_kit, [beam_flags/1, issue/4, options/4]).

-define(NODE, 'cpp1@127.0.0.1').
-define(SUP, 'Elixir.MixedSup').

all() ->
    [{group, together}, {group, refusals}, {group, files}].

groups() ->
    [{together, [], [a_ring_of_beams_and_programs, tls_1_2_alone, tls_1_3_alone,
                     new_keys_lose_no_message]},
     {refusals, [], [without_a_certificate, with_an_expired_one, with_a_foreign_one,
                     at_an_expired_one, at_a_foreign_one, at_one_of_another_host,
                     without_tls, with_tls_at_a_node_without, at_a_beam_without_tls,
                     in_silence]},
     {files, [], [renewed_certificates_are_used, the_runbook_replaces_the_authority,
                  an_option_that_only_a_beam_follows]}].

init_per_suite(Config) -> tls_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

start_beam(Name, File) ->
    Beam = ring_cluster:start_beam(Name, beam_flags(File)),
    in(Beam, fun log_lines:start/0),
    Beam.

start_program(Name, File) ->
    ring_cluster:start_ringnode(Name, ["--tls", File]).

%% The first TLS of a BEAM on a busy machine can take longer than its connection may.
connects(Beam, Node) ->
    eventually(Beam, fun() -> net_adm:ping(Node) end, pong).

%% Together

%% The BEAM has its program beside it, and speaks TLS for both. The C++ nodes call each other, too.
a_ring_of_beams_and_programs(Config) ->
    File = proplists:get_value(good, Config),
    #{node := Node} = Beam = ring_cluster:start_dropin("beam1", #{}, beam_flags(File)),
    ring_cluster:legacy_modules(Beam),
    eventually(Beam, fun ring_cluster:is_ready/0, true),
    {ok, _} = in(Beam, fun() -> ?SUP:start() end),
    Sup = ["--supervisor", lists:concat(["'", ?SUP, "'='", ?SUP, "'@", Node]), "--tls", File],
    Programs = [ring_cluster:start_ringnode(Name, ["--join", atom_to_list(Join) | Sup])
                || {Name, Join} <- [{"cpp1", Node}, {"cpp2", ?NODE}]],
    dropin_kit:await_up([Beam]),
    Members = [Beam | Programs],
    eventually(Beam, fun() -> ring_view:up(node()) end, [N || #{node := N} <- Members]),
    dropin_kit:await_one_of_each(Beam, Members),
    {0, Status} = ring_cluster:command(?NODE, ["status", "--tls", File]),
    ?assertMatch({match, _}, re:run(Status, "3 up"), Status).

tls_1_2_alone(Config) ->
    one_version(Config, 'tlsv1.2').

tls_1_3_alone(Config) ->
    one_version(Config, 'tlsv1.3').

%% Each side calls the other once: the first program asks the BEAM for a supervisor.
one_version(Config, Version) ->
    Dir = filename:dirname(proplists:get_value(good, Config)),
    File = certificates:options(Dir, [{versions, [Version]}]),
    #{node := Node} = Beam = start_beam("dev", File),
    _ = ring_cluster:start_ringnode("cpp1", ["--tls", File | my_sup:arguments(Node)]),
    eventually(Beam, fun() -> gen_server:call({c1, ?NODE}, get) end, 0),
    _ = start_program("cpp2", File),
    connects(Beam, 'cpp2@127.0.0.1'),
    %% More than a record of TLS holds, and more than is read at once
    Large = binary:copy(<<7>>, 1000000),
    ?assertEqual(Large, in(Beam, fun() -> gen_server:call({c1, ?NODE}, {echo, Large}) end)).

%% A BEAM renews its keys after 2^28 packets, in TLS 1.2 by a new handshake.
%% Whoever called whom: the first program calls the BEAM, the second is called.
new_keys_lose_no_message(Config) ->
    Dir = filename:dirname(proplists:get_value(good, Config)),
    File = certificates:options(Dir, [{versions, ['tlsv1.2']}, {renegotiate_at, 3000}]),
    #{node := Node} = Beam = start_beam("dev", File),
    Programs = [ring_cluster:start_ringnode(Name, ["--tls", File | my_sup:arguments(Node)])
                || Name <- ["cpp1", "cpp2"]],
    [begin
         eventually(Beam, fun() -> gen_server:call({c1, To}, get) end, 0),
         ?assertEqual(20000, in(Beam, fun() -> increment_by_many({c1, To}) end)),
         ?assertEqual(nomatch, string:find(ring_cluster:log(Program), "lost the connection"))
     end || #{node := To} = Program <- Programs].

%% Only a peer that has sent a megabyte may ask for new keys.
increment_by_many(Counter) ->
    Large = binary:copy(<<7>>, 2000000),
    Large = gen_server:call(Counter, {echo, Large}),
    Callers = [spawn_monitor(fun() -> [gen_server:call(Counter, increment)
                                       || _ <- lists:seq(1, 1000)] end) || _ <- lists:seq(1, 20)],
    [receive {'DOWN', Monitor, _, _, normal} -> ok end || {_, Monitor} <- Callers],
    gen_server:call(Counter, get).

%% Refusals. First of those who call the program.

without_a_certificate(Config) ->
    Dir = filename:dirname(proplists:get_value(good, Config)),
    refused(Config, certificates:options(Dir, [], []), "it has shown no certificate").

with_an_expired_one(Config) ->
    refused(Config, options(Config, "expired", ring, expired), "certificate has expired").

with_a_foreign_one(Config) ->
    refused(Config, options(Config, "foreign", other, good), "unable to get local issuer").

refused(Config, File, Line) ->
    Program = start_program("cpp1", proplists:get_value(good, Config)),
    refused_by(Program, start_beam("stranger", File), Line).

refused_by(Program, Beam, Line) ->
    eventually(fun() ->
        pang = in(Beam, fun() -> net_adm:ping(?NODE) end),
        has_line(Program, "a connection from 127.0.0.1:[0-9]+ failed: .*" ++ Line)
    end).

%% Then of those whom the program calls.

at_an_expired_one(Config) ->
    not_called(Config, options(Config, "expired", ring, expired), "certificate has expired").

at_a_foreign_one(Config) ->
    not_called(Config, options(Config, "foreign", other, good), "unable to get local issuer").

at_one_of_another_host(Config) ->
    not_called(Config, options(Config, "elsewhere", ring, other_host),
               "is not for the host 127.0.0.1").

not_called(Config, File, Line) ->
    not_called_by(Config, start_beam("dev", File), Line).

not_called_by(Config, #{node := Node}, Line) ->
    Program = ring_cluster:start_ringnode("cpp1", ["--tls", proplists:get_value(good, Config)
                                                   | my_sup:arguments(Node)]),
    await_line(Program, "no connection to '" ++ atom_to_list(Node) ++ "': .*" ++ Line).

await_line(Program, Pattern) ->
    eventually(fun() -> has_line(Program, Pattern) end).

has_line(Program, Pattern) ->
    re:run(ring_cluster:log(Program), Pattern) =/= nomatch.

%% It is told nothing, not even the node's name.
without_tls(Config) ->
    Program = start_program("cpp1", proplists:get_value(good, Config)),
    Socket = raw_peer:connect("cpp1"),
    ok = raw_peer:send_name(Socket, 'stranger@127.0.0.1', raw_peer:all_flags()),
    ?assertEqual({error, closed}, gen_tcp:recv(Socket, 0, 5000)),
    await_line(Program, "a connection from 127.0.0.1:[0-9]+ failed: it does not speak TLS").

with_tls_at_a_node_without(Config) ->
    refused_by(ring_cluster:start_ringnode("cpp1"),
               start_beam("stranger", proplists:get_value(good, Config)), "it speaks TLS").

at_a_beam_without_tls(Config) ->
    Beam = ring_cluster:start_beam("dev"),
    in(Beam, fun log_lines:start/0),
    not_called_by(Config, Beam, "does it speak TLS").

%% As in the handshake of nodes: it is not kept for ever, and holds nobody up.
in_silence(Config) ->
    File = proplists:get_value(good, Config),
    Program = start_program("cpp1", File),
    Silent = raw_peer:connect("cpp1"),
    Half = raw_peer:connect("cpp1"),
    ok = gen_tcp:send(Half, <<22, 3, 1, 2, 0, 1>>),
    connects(start_beam("dev", File), ?NODE),
    ?assertEqual([{error, closed}, {error, closed}],
                 [gen_tcp:recv(Socket, 0, 15000) || Socket <- [Silent, Half]]),
    await_line(Program, "not done after 7 s").

%% Files

%% New connections use the new certificate, and the old one while the new one is broken.
the_runbook_replaces_the_authority(Config) ->
    [OfBeam, OfProgram] = Files = [options(Config, Host, ring, good) || Host <- ["host1", "host2"]],
    New = proplists:get_value(other, Config),
    Shell = fun(File, Line) -> "" = os:cmd("cd " ++ filename:dirname(File) ++ " && " ++ Line) end,
    [begin
         certificates:issue(New, New, filename:dirname(File) ++ "/new", good),
         Shell(File, "cp ca.pem old-ca.pem"),
         Shell(File, "for f in ca key cert; do mv new/$f.pem new-$f.pem; done")
     end || File <- Files],
    #{node := Node} = Beam = start_beam("dev", OfBeam),
    _ = start_program("cpp1", OfProgram),
    [begin
         Shell(File, Step),
         in(Beam, fun() -> disconnect_node(?NODE), clear_pem_cache() end),
         connects(Beam, ?NODE),
         {_, Said} = ring_cluster:command(Node, ["status", "--tls", OfProgram]),
         ?assertMatch({match, _}, re:run(Said, "the node is no member"), Said)
     end || Step <- runbook_kit:blocks("operate/runbook.md", "Replace the certificate authority"),
            File <- Files],
    Old = start_beam("old", proplists:get_value(good, Config)),
    ?assertEqual([pang, pang], in(Old, fun() -> [net_adm:ping(To) || To <- [Node, ?NODE]] end)).

%% This stands for the runbook's two minutes.
clear_pem_cache() -> gen_server:call(ssl_pem_cache_dist, {unconditionally_clear_pem_cache, self()}).

renewed_certificates_are_used(Config) ->
    File = options(Config, "renewed", ring, expired),
    Dir = filename:dirname(File),
    Program = start_program("cpp1", File),
    Good = proplists:get_value(good, Config),
    Beam = start_beam("dev", Good),
    ?assertEqual(pang, in(Beam, fun() -> net_adm:ping(?NODE) end)),
    _ = issue(Config, "renewed", ring, good),
    connects(Beam, ?NODE),
    ok = file:write_file(filename:join(Dir, "cert.pem"), "broken"),
    connects(start_beam("dev2", Good), ?NODE),
    await_line(Program, "new certificates cannot be used, the old ones stay: .*cert.pem").

an_option_that_only_a_beam_follows(Config) ->
    File = certificates:options(filename:dirname(proplists:get_value(good, Config)),
                                [{crl_check, true}]),
    {1, Line} = ring_cluster:command(ring_cluster:run_args("cpp1") ++ ["--tls", File]),
    ?assertMatch({match, _}, re:run(Line, "server: {crl_check,true}: expected false")).
