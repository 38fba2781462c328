%% Certificates and flags for nodes that speak TLS.
-module(tls_kit).

-export([beam_flags/1, init_per_suite/1, issue/4, options/4]).

init_per_suite(Config) ->
    Ring = certificates:authority("ring"),
    With = [{ring, Ring}, {other, certificates:authority("other")} | Config],
    [{good, options(With, "good", ring, good)} | With].

%% The options of one who has such a certificate, and who trusts the ring's authority.
options(Config, Name, Authority, Kind) ->
    certificates:options(issue(Config, Name, Authority, Kind), []).

issue(Config, Name, Authority, Kind) ->
    Dir = filename:join(proplists:get_value(priv_dir, Config), Name),
    certificates:issue(proplists:get_value(Authority, Config), proplists:get_value(ring, Config),
                       Dir, Kind),
    Dir.

beam_flags(File) ->
    ["-proto_dist", "inet_tls", "-ssl_dist_optfile", File].
