%% A suite that fails on purpose, for test/system/reports.sh.
-module(failing_cases).

-export([all/0, groups/0, a_match_on_a_node/1, a_wait/1]).

all() -> [a_match_on_a_node, {group, inner}].

groups() -> [{inner, [a_wait]}].

a_match_on_a_node(_Config) ->
    ring_cluster:in(ring_cluster:start_beam("third"), fun() ->
        logger:warning("the disk is on fire"),
        kept = persistent_term:get(?MODULE, lost)
    end).

a_wait(_Config) ->
    [Have, Want] = [persistent_term:get(?MODULE, Default) || Default <- [17, 3]],
    eventually:for_up_to(1, fun() -> Have < Want end, true).
