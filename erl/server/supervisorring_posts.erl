%% Checks the arguments of tell, schedule and cancel, and hands them to the server whose callback
%% runs. cnode/worker/child/durable.cpp is the same for a C++ server, and explains the limits.
-module(supervisorring_posts).

-export([tell/3, schedule/3, cancel/1]).

%% `at' is in milliseconds since 1970, or an Elixir DateTime.
-type option() :: {'after', Ms :: non_neg_integer()} | {at, non_neg_integer() | map()}
                | {every, Ms :: pos_integer()}.
-type options() :: [option()] | #{'after' | at | every => non_neg_integer() | map()}.
-export_type([options/0]).

-define(MAX_MS, (1 bsl 48)).
-define(MAX_NAME_BYTES, 1024).

-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term()) -> ok.
tell(Sup, Id, Message) ->
    is_atom(Sup) andalso supervisorring_on_demand:may_be(Sup) orelse
        error({supervisorring, {not_on_demand, Sup}, {expected, supervisor_with_on_demand}}),
    post({tell, {Sup, Id}, encode(Message)}, <<"messages">>).

-spec schedule(Name :: term(), Message :: term(), options()) -> ok.
schedule(Name, Message, Options) when is_map(Options) ->
    schedule(Name, Message, maps:to_list(Options));
schedule(Name, Message, Options) ->
    byte_size(encode(Name)) =< ?MAX_NAME_BYTES orelse
        error({supervisorring, {bad_timer_name, Name}, {max_bytes, ?MAX_NAME_BYTES}}),
    {First, Every} = case is_list(Options) andalso lists:sort(lists:map(fun option/1, Options)) of
                         [{every, Ms}] -> {{'after', Ms}, Ms};
                         [Time] -> {Time, 0};
                         [{Key, _} = Time, {every, Ms}] when Key =/= every -> {Time, Ms};
                         _ -> bad_option(Options)
                     end,
    post({schedule, Name, encode(Message), First, Every}, <<"timers">>).

-spec cancel(Name :: term()) -> ok.
cancel(Name) -> post({cancel, Name}, <<"timers">>).

option({at, #{'__struct__' := 'Elixir.DateTime'} = Time}) ->
    Microseconds = supervisorring_elixir:call('Elixir.DateTime', to_unix, [Time, microsecond]),
    option({at, (Microseconds + 999) div 1000});
option({Key, Ms} = Option)
  when is_integer(Ms), Ms >= 0, Ms =< ?MAX_MS,
       Key =:= 'after' orelse Key =:= at orelse Key =:= every andalso Ms > 0 ->
    Option;
option(Other) ->
    bad_option(Other).

-spec bad_option(term()) -> no_return().
bad_option(Bad) ->
    error({supervisorring, {bad_option, Bad},
           {expected, <<"either after: ms or at: time, or every: ms with or without those">>}}).

encode(Term) -> term_to_binary(Term, [{minor_version, 2}]).

post(Post, Kind) ->
    case supervisorring_handler:post(Post) of
        ok -> ok;
        full -> exit({backlog_full, <<"a server can have 4 MiB of pending ", Kind/binary>>});
        no_handler ->
            error({supervisorring, {not_in_a_handler, element(1, Post)},
                   {expected, <<"a callback of a server on demand, other than terminate/2">>}})
    end.
