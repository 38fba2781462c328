%% Checks the arguments of tell, schedule and cancel, and hands them to the server whose callback
%% runs. cnode/worker/server/durable.cpp is the same for a C++ server, and explains the limits.
-module(supervisorring_posts).

-export([tell/4, schedule/3, cancel/1, postpone/1]).

-type attempts() :: pos_integer() | infinity.
-type backoff() :: pos_integer() | {FirstMs :: pos_integer(), LongestMs :: pos_integer()}.
-type retry_option() :: {attempts, attempts()} | {backoff, backoff()} | {meta, map()}.
-type retry_options() :: [retry_option()]
                       | #{attempts => attempts(), backoff => backoff(), meta => map()}.
%% `at' is in milliseconds since 1970, or an Elixir DateTime.
-type option() :: {'after', Ms :: non_neg_integer()} | {at, non_neg_integer() | map()}
                | {every, Ms :: pos_integer()} | retry_option().
-type options() :: [option()] | #{'after' | at | every => non_neg_integer() | map(),
                                  attempts => attempts(), backoff => backoff(), meta => map()}.
-export_type([options/0, retry_options/0]).

-define(MAX_MS, (1 bsl 48)).
%% As milliseconds this is in 1973, and as seconds in the year 5138.
-define(LEAST_UNIX_MS, 100000000000).
-define(MAX_NAME_BYTES, 1024).

-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term(), retry_options()) -> ok.
tell(Sup, Id, Message, Options) ->
    is_atom(Sup) andalso supervisorring_on_demand:may_be(Sup) orelse
        error({supervisorring, {not_on_demand, Sup}, {expected, supervisor_with_on_demand}}),
    case {supervisorring_key:check_id(Id), take_notes(Options)} of
        {{error, Reason}, _} -> exit(Reason);
        {ok, {Notes, []}} -> post({tell, {Sup, Id}, encode(Message), with_callers(Notes)});
        {ok, {_, [Bad | _]}} -> bad_option(Bad, [attempts, backoff, meta])
    end.

-spec schedule(Name :: term(), Message :: term(), options()) -> ok.
schedule(Name, Message, Options) ->
    byte_size(encode(Name)) =< ?MAX_NAME_BYTES orelse
        error({supervisorring, {bad_timer_name, Name}, {max_bytes, ?MAX_NAME_BYTES}}),
    {Notes, Times} = take_notes(Options),
    {First, Every} = case lists:sort(lists:map(fun option/1, Times)) of
                         [{every, Ms}] -> {{'after', Ms}, Ms};
                         [Time] -> {Time, 0};
                         [{Key, _} = Time, {every, Ms}] when Key =/= every -> {Time, Ms};
                         _ -> bad_option(Options)
                     end,
    post({schedule, Name, encode(Message), First, Every, with_callers(Notes)}).

-spec cancel(Name :: term()) -> ok.
cancel(Name) -> post({cancel, Name}).

-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) when is_integer(Ms), Ms >= 0, Ms =< ?MAX_MS -> post({postpone, Ms});
postpone(Bad) -> error({supervisorring, {bad_delay, Bad}, {expected, milliseconds}}).

%% Only the store of a test keeps pids, since no test outlasts them. On a ring they stay in memory.
with_callers(Notes) ->
    Callers = tl(supervisorring_callers:own()),
    case supervisorring_test_scope:find() of
        none when Callers =:= [] -> Notes;
        none -> Notes#{unsaved_callers => Callers};
        _Scope -> Notes#{callers => Callers}
    end.

%% Returns the row's notes, and the other options.
take_notes(Options) when is_map(Options) ->
    take_notes(maps:to_list(Options));
take_notes(Given) when is_list(Given) ->
    {Meta, Options} = supervisorring_meta:take_option(supervisorring_typed:without_blanks(Given)),
    Retry = [Option || {Key, _} = Option <- Options, Key =:= attempts orelse Key =:= backoff],
    Notes = maps:from_list(lists:map(fun retry_option/1, Retry)),
    {supervisorring_meta:add_note(Meta, Notes), Options -- Retry};
take_notes(Other) ->
    bad_option(Other, <<"a list or a map of options">>).

retry_option({attempts, Count}) when is_integer(Count), Count > 0; Count =:= infinity ->
    {attempts, min(Count, ?MAX_MS)};
retry_option({attempts, _} = Bad) ->
    bad_option(Bad, <<"a positive integer or infinity">>);
retry_option({backoff, Ms}) when is_integer(Ms), Ms > 0, Ms =< ?MAX_MS ->
    {backoff, {Ms, Ms}};
retry_option({backoff, {First, Longest}} = Option)
  when is_integer(First), is_integer(Longest), 0 < First, First =< Longest, Longest =< ?MAX_MS ->
    Option;
retry_option(Bad) ->
    bad_option(Bad, <<"positive milliseconds, or a pair of the first and the longest pause">>).

option({at, #{'__struct__' := 'Elixir.DateTime'} = Time}) ->
    Microseconds = supervisorring_elixir:call('Elixir.DateTime', to_unix, [Time, microsecond]),
    case (Microseconds + 999) div 1000 of
        Ms when Ms < ?LEAST_UNIX_MS -> {at, 0};
        Ms -> option({at, Ms})
    end;
option({at, Seconds} = Bad) when is_integer(Seconds), Seconds > 0, Seconds < ?LEAST_UNIX_MS ->
    bad_option(Bad, <<"Unix milliseconds and not seconds, or a DateTime">>);
option({Key, Ms} = Option)
  when is_integer(Ms), Ms >= 0, Ms =< ?MAX_MS,
       Key =:= 'after' orelse Key =:= at orelse Key =:= every andalso Ms > 0 ->
    Option;
option({at, _} = Bad) ->
    bad_option(Bad, <<"Unix milliseconds, or a DateTime">>);
option(Other) ->
    bad_option(Other).

-spec bad_option(term()) -> no_return().
bad_option(Bad) ->
    bad_option(Bad, <<"either after: ms or at: time, or every: ms with or without those">>).

-spec bad_option(term(), Expected :: binary() | [atom()]) -> no_return().
bad_option(Bad, Expected) -> error({supervisorring, {bad_option, Bad}, {expected, Expected}}).

encode(Term) -> term_to_binary(Term, [{minor_version, 2}]).

post(Post) ->
    case supervisorring_context:post(Post) of
        ok -> ok;
        full when element(1, Post) =:= tell ->
            exit({backlog_full, <<"a server can have 4 MiB of pending messages for a target, "
                                  "and less if others have a backlog too">>});
        full -> exit({backlog_full, <<"a server can have 4 MiB of pending timers">>});
        no_handler when element(1, Post) =:= postpone ->
            error({supervisorring, {not_in_a_handler, postpone},
                   {expected, <<"the handler of a saved message or timer">>}});
        no_handler ->
            error({supervisorring, {not_in_a_handler, element(1, Post)},
                   {expected, <<"a callback of a server on demand, other than terminate/2">>}})
    end.
