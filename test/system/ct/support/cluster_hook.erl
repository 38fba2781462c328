%% Gives every suite a cluster of its own, as rebar.config says: ring_cluster runs while the suite
%% does, and what a group or a case starts ends with it.
-module(cluster_hook).

-export([init/2, terminate/1, post_all/3, pre_init_per_suite/3]).
-export([pre_init_per_group/4, post_init_per_group/5, post_end_per_group/5]).
-export([pre_init_per_testcase/4, post_init_per_testcase/5, post_end_per_testcase/5]).

%% The state has the marks of the groups and the case that are running, the innermost first.
init(_Id, _Options) ->
    {ok, []}.

%% STORE=postgres leaves only a suite's group `postgres', and STORE=embedded all but that.
post_all(_Suite, Tests, _Groups) ->
    case os:getenv("STORE") of
        "embedded" -> Tests -- [{group, postgres}];
        "postgres" -> [Test || {group, postgres} = Test <- Tests];
        _ -> Tests
    end.

pre_init_per_suite(_Suite, Config, _State) ->
    ring_cluster:start(proplists:get_value(priv_dir, Config)),
    {Config, []}.

pre_init_per_group(_Suite, _Group, Config, Marks) -> {Config, [ring_cluster:mark() | Marks]}.
pre_init_per_testcase(_Suite, _Case, Config, Marks) -> {Config, [ring_cluster:mark() | Marks]}.

%% No end follows a preparation that has failed or skipped.
post_init_per_group(_Suite, _Group, _Config, Result, Marks) when is_list(Result) -> {Result, Marks};
post_init_per_group(_Suite, _Group, _Config, Result, Marks) -> leave(Result, Marks).
post_init_per_testcase(_Suite, _Case, _Config, ok, Marks) -> {ok, Marks};
post_init_per_testcase(_Suite, _Case, _Config, Result, Marks) -> leave(Result, Marks).

post_end_per_group(_Suite, _Group, _Config, Result, Marks) -> leave(Result, Marks).

post_end_per_testcase(_Suite, _Case, _Config, Result, Marks) -> leave(Result, Marks).

leave(Result, [Mark | Outer]) ->
    ring_cluster:stop_since(Mark),
    {Result, Outer}.

terminate(_State) ->
    ring_cluster:stop().
