%% Gives every suite a cluster of its own, as rebar.config says: ring_cluster runs while the suite
%% does, and what a case starts ends with the case.
-module(cluster_hook).

-export([init/2, terminate/1]).
-export([pre_init_per_suite/3, pre_init_per_testcase/4, post_end_per_testcase/5]).

init(_Id, _Options) ->
    {ok, none}.

pre_init_per_suite(_Suite, Config, _State) ->
    ring_cluster:start(proplists:get_value(priv_dir, Config)),
    {Config, none}.

%% A case whose own preparation failed has left what it had started.
pre_init_per_testcase(_Suite, _Case, Config, Left) ->
    Left =:= none orelse ring_cluster:stop_since(Left),
    {Config, ring_cluster:mark()}.

%% What the members under these names have logged goes into the case's log first.
post_end_per_testcase(_Suite, _Case, Config, Result, Mark) ->
    [dropin_kit:log_lines(Name, Beam) || {Name, #{peer := _} = Beam} <- Config,
                                         lists:member(Name, [beam, source, target])],
    ring_cluster:stop_since(Mark),
    {Result, none}.

terminate(_State) ->
    ring_cluster:stop().
