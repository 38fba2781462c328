%% Reads the commands of a guide.
-module(runbook_kit).

-export([blocks/2]).

%% Returns the shell blocks below that heading, without the indentation of a list.
blocks(Guide, Heading) ->
    {ok, Page} = file:read_file(filename:join([ring_cluster:root(), "guides", Guide])),
    [_, Below] = string:split(Page, "\n## " ++ Heading ++ "\n"),
    {match, Blocks} = re:run(hd(string:split(Below, "\n## ")), "```sh\n([^`]*)\n *```",
                             [global, {capture, [1], list}]),
    [re:replace(Block, "^ +", "", [global, multiline, {return, list}]) || [Block] <- Blocks].
