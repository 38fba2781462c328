%% What the operating system says about one of its processes. The source is /proc, or ps(1) where
%% there is none, as on macOS.
%%
%% Nothing here waits for the file server, which the user's code can hold up.
%%
%% A port program that is starved of CPU time is not replaced. Its member cannot fence itself
%% meanwhile, as if it were paused.
-module(supervisorring_os_process).

-export([start_time/1, traffic/1, cpu_ms/1, activity/1]).

-type os_pid() :: non_neg_integer().
%% It is only good for comparing, and empty if the process has exited or the system does not tell.
-type start_time() :: [string()].
-export_type([start_time/0]).

-define(PAGE_BYTES, 4096).
-define(CLOCK_TICK_MS, 10). % Linux reports CPU time in this unit, whatever its timer is.

-spec start_time(os_pid()) -> start_time().
start_time(OsPid) ->
    case source() of
        proc -> proc_fields(OsPid, "stat", "^.*\\)(?: \\S+){19} (\\d+)");
        ps -> ps_words(OsPid, "lstart")
    end.

%% Returns the bytes that the process has read, written and paged in, or 0 without /proc. A port
%% counts only whole frames.
-spec traffic(os_pid()) -> non_neg_integer().
traffic(OsPid) ->
    proc_sum(OsPid, "io", "rchar: (\\d+)\nwchar: (\\d+)")
        + ?PAGE_BYTES * proc_sum(OsPid, "stat", "^.*\\)(?: \\S+){7} (\\d+)").

%% Returns a counter of the CPU time that all its threads have used. POSIX lets ps round that to
%% seconds, so without /proc the process counts as always having a processor.
-spec cpu_ms(os_pid()) -> integer().
cpu_ms(OsPid) ->
    case source() of
        proc -> ?CLOCK_TICK_MS * proc_sum(OsPid, "stat", "^.*\\)(?: \\S+){11} (\\d+) (\\d+)");
        ps -> erlang:monotonic_time(millisecond)
    end.

%% Looks at all threads, since the event loop moves between them. A runnable one has a processor or
%% waits for one.
-spec activity(os_pid()) -> runnable | awaits_disk | idle.
activity(OsPid) ->
    Letters = [Letter || [Letter | _Flags] <- thread_states(source(), OsPid)],
    %% macOS has the letter U in place of D.
    case {lists:member($R, Letters), lists:member($D, Letters) orelse lists:member($U, Letters)} of
        {true, _} -> runnable;
        {false, true} -> awaits_disk;
        {false, false} -> idle
    end.

%% The ps of macOS gives the state of the most active thread.
-spec thread_states(proc | ps, os_pid()) -> [string()].
thread_states(ps, OsPid) ->
    ps_words(OsPid, "state");
thread_states(proc, OsPid) ->
    [State || {ok, Threads} <- [prim_file:list_dir(proc_path(OsPid, "task"))], Thread <- Threads,
              State <- proc_fields(OsPid, "task/" ++ Thread ++ "/stat", "^.*\\) (.) ")].

%% This needs no descriptor, so the answer stays the same when they run out.
-spec source() -> proc | ps.
source() ->
    case prim_file:read_file_info("/proc/self/stat") of
        {ok, _} -> proc;
        {error, _} -> ps
    end.

%% A laptop changes its time zone while a node runs.
-spec ps_words(os_pid(), Column :: string()) -> [string()].
ps_words(OsPid, Column) ->
    Command = lists:concat(["LC_ALL=C TZ=UTC ps -o ", Column, "= -p ", OsPid, " 2>/dev/null"]),
    try string:lexemes(os:cmd(Command), " \n")
    catch error:_NoPortLeft -> []
    end.

-spec proc_sum(os_pid(), Name :: string(), Pattern :: string()) -> non_neg_integer().
proc_sum(OsPid, Name, Pattern) ->
    lists:sum(lists:map(fun list_to_integer/1, proc_fields(OsPid, Name, Pattern))).

-spec proc_fields(os_pid(), Name :: string(), Pattern :: string()) -> [string()].
proc_fields(OsPid, Name, Pattern) ->
    try
        {ok, File} = file:open(proc_path(OsPid, Name), [read, raw]),
        {ok, Text} = try file:read(File, 1024) after file:close(File) end,
        {match, Fields} = re:run(Text, Pattern, [{capture, all_but_first, list}]),
        Fields
    catch
        error:{badmatch, _} -> []
    end.

-spec proc_path(os_pid(), Name :: string()) -> string().
proc_path(OsPid, Name) -> lists:concat(["/proc/", OsPid, "/", Name]).
