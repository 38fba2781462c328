%% A logger handler that writes a BEAM's log to a file of its suite, as ring_cluster does for the
%% programs. It has no process and no buffer, so the file is whole when the node is killed.
-module(node_log).

-export([start/1, log/2]).

-spec start(file:filename()) -> ok.
start(File) ->
    logger:add_handler(?MODULE, ?MODULE, #{
        level => info,
        filters => [{progress, {fun logger_filters:progress/2, stop}}],
        config => #{file => File}
    }).

log(Event, #{config := #{file := File}}) ->
    Format = #{template => [time, " [", level, "] ", msg, "\n"], depth => 30},
    Line = unicode:characters_to_binary(logger_formatter:format(Event, Format)),
    %% A case may have used up the node's file descriptors.
    _ = file:write_file(File, Line, [append, raw]).
