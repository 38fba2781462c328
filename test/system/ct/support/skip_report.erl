%% A Common Test hook that records skipped cases, and cases that checked less than their names say.
%%
%% Entries go to the file $SKIP_REPORT, which `make test' sums up at its end (test/with-verdict).
%% Without that variable they are printed at once.
-module(skip_report).

-export([note/1]).
-export([init/2, pre_init_per_suite/3, pre_init_per_group/4, pre_init_per_testcase/4,
         on_tc_skip/4]).

%% @doc Records what the running case, group or suite leaves out or replaces, and why.
-spec note(unicode:chardata()) -> ok.
note(Why) ->
    {Path, Noted} = persistent_term:get(?MODULE, {[unknown], []}),
    case lists:member(Why, Noted) of
        true ->
            ok;
        false ->
            persistent_term:put(?MODULE, {Path, [Why | Noted]}),
            record(Path, Why)
    end.

init(_Id, _Options) ->
    {ok, none}.

pre_init_per_suite(Suite, Config, State) ->
    enter([Suite], Config, State).

pre_init_per_group(Suite, Group, Config, State) ->
    enter([Suite, Group], Config, State).

pre_init_per_testcase(Suite, Case, Config, State) ->
    enter([Suite, Case], Config, State).

on_tc_skip(Suite, {Case, _Group}, Reason, State) ->
    on_tc_skip(Suite, Case, Reason, State);
on_tc_skip(Suite, Case, {_UserOrAuto, Reason}, State) ->
    lists:member(Case, [init_per_suite, end_per_suite, init_per_group, end_per_group])
        orelse record([Suite, Case], ["Skipped: ", describe(Reason)]),
    State.

enter(Path, Config, State) ->
    persistent_term:put(?MODULE, {Path, []}),
    {Config, State}.

describe({skipped, Reason}) ->
    describe(Reason);
describe(Reason) ->
    case io_lib:deep_char_list(Reason) of
        true -> Reason;
        false -> io_lib:format("~0tP", [Reason, 12])
    end.

record(Path, Why) ->
    What = lists:join(":", [atom_to_list(Name) || Name <- Path]),
    Line = re:replace(Why, "\\s+", " ", [global, unicode, {return, binary}]),
    case os:getenv("SKIP_REPORT") of
        false -> io:format(user, "~ts: ~ts~n", [What, Line]);
        File -> ok = file:write_file(File, [What, $\t, Line, $\n], [append])
    end.
