%% A Common Test hook that reports each failure as it happens: the reason with its lines, the last
%% warnings of the nodes, and the command that repeats it. It also names each case that begins, so
%% a run that is cut off shows where it was. The report goes to $CT_REPORT, or else to the console.
-module(failure_report).
-include_lib("kernel/include/file.hrl").

-export([init/2, pre_init_per_suite/3, pre_init_per_group/4, pre_init_per_testcase/4,
         on_tc_fail/4]).

-define(MOST_LOGS, 6).
-define(WARNINGS_OF_A_LOG, 2).

init(_Id, _Options) ->
    {ok, #{}}.

pre_init_per_suite(_Suite, Config, State) ->
    {Config, State#{dir => proplists:get_value(priv_dir, Config), since => os:system_time(second)}}.

pre_init_per_group(_Suite, Group, Config, State) ->
    {Config, enter(Group, State)}.

pre_init_per_testcase(_Suite, Case, Config, State) ->
    {Config, enter(Case, State)}.

on_tc_fail(Suite, Failed, Reason, State) ->
    {Name, Selection} = names(Failed),
    {Why, Stack} = split(Reason),
    report([io_lib:format("FAILED: ~s:~s~n", [Suite, Name]),
            io_lib:format("  ~0tp~n", [Why], [{chars_limit, 1200}]),
            [io_lib:format("  at ~s:~b~n", [filename:basename(File), Line])
             || {File, Line} <- lists:sublist(lines(Stack), 5)],
            warnings(State),
            io_lib:format("  repeat: test/system/ct/run.sh ~s~s~n",
                          [os:getenv("CT_NAME", atom_to_list(Suite)), Selection])]),
    State.

enter(Name, State) ->
    os:getenv("CT_REPORT") =:= false orelse report(io_lib:format("running ~s~n", [Name])),
    State#{since => os:system_time(second)}.

%% Returns the name of what has failed, and how run.sh selects it.
names({Step, Group}) when Step =:= init_per_group; Step =:= end_per_group ->
    {Step, io_lib:format(":~s:", [Group])};
names({Case, Group}) -> {Case, io_lib:format(":~s:~s", [Group, Case])};
names(Step) when Step =:= init_per_suite; Step =:= end_per_suite -> {Step, ""};
names(Case) -> {Case, io_lib:format(":~s", [Case])}.

split({Why, [{_, _, _, Location} | _] = Stack}) when is_list(Location) -> {Why, Stack};
split(Why) -> {Why, []}.

lines(Stack) ->
    [{File, Line} || {Module, _, _, Location} <- Stack,
                     not lists:member(Module, [eventually, ring_cluster, test_server, peer, lists]),
                     {file, File} <- Location, {line, Line} <- Location].

%% Only the logs that have changed since the case began concern it.
warnings(#{dir := Dir, since := Since}) ->
    Logs = [{Changed, Log} || Log <- filelib:wildcard(filename:join(Dir, "*.log")),
                              {ok, #file_info{mtime = Changed}} <-
                                  [file:read_file_info(Log, [{time, posix}])],
                              Changed >= Since],
    ByLog = [Lines || {_, Log} <- lists:sort(Logs), [_ | _] = Lines <- [last_warnings(Log)]],
    last(?MOST_LOGS, ByLog).

last_warnings(Log) ->
    {ok, Text} = file:read_file(Log),
    Warnings = [Line || Line <- binary:split(Text, <<"\n">>, [global]),
                        re:run(Line, "\\[(warning|error|critical)\\]|FATAL") =/= nomatch],
    [["  ", filename:basename(Log), ": ", binary:part(Line, 0, min(300, byte_size(Line))), $\n]
     || Line <- last(?WARNINGS_OF_A_LOG, Warnings)].

last(Count, List) -> lists:nthtail(max(0, length(List) - Count), List).

%% A log's line may be cut within a character, so the report is written as bytes.
report(Text) ->
    Bytes = [bytes(Part) || Part <- lists:flatten(Text)],
    _ = case os:getenv("CT_REPORT") of
            false -> file:write(user, Bytes);
            File -> file:write_file(File, Bytes, [append])
        end,
    true.

bytes(Character) when is_integer(Character) -> <<Character/utf8>>;
bytes(Bytes) -> Bytes.
