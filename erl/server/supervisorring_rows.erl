%% The rows of a server, as its running callback sees them. This runs in the handler, and
%% supervisorring_row_table is the front's part.
%%
%% The callback's own edits are in the process dictionary until its step is reported. Below them lie
%% the edits that the front has not saved yet, and then the store. row_read.h and staged_rows.h in
%% cnode/worker/rows/ are the same for a C++ server, and have the rules.
-module(supervisorring_rows).

-export([open/3, begin_activation/0, begin_continuation/0, close/0, take_change/0, dry_run/2]).
-export([put/3, get/3, delete/2, range/2, delete_range/2]).

-type collection() :: supervisorring_row_format:collection().
-type key() :: supervisorring_row_format:key().
-type option() :: {'after' | before, key()} | {first | last, non_neg_integer()}.
-type options() :: [option()] | #{'after' | before => key(), first | last => non_neg_integer()}.
%% It sorts a name by its distance from one side.
-type distance() :: supervisorring_row_format:name() | [integer() | shorter].
-export_type([options/0]).

-record(rows, {module :: module(),
               version :: pos_integer(),
               host :: supervisorring_host:host() | none, % A dry run has none.
               edits = #{} :: supervisorring_row_table:edits(),
               %% The names of the edits, for each side from which a range has been read.
               sorted = #{} :: #{supervisorring_row_format:side() =>
                                     gb_trees:tree(distance(), supervisorring_row_format:name())},
               edited_bytes = 0 :: non_neg_integer(),
               %% So many of those do not count against the limit of a callback.
               exempt_bytes = 0 :: non_neg_integer() | infinity}).

-record(range, {from :: supervisorring_row_format:name(),
                until :: supervisorring_row_format:name(),
                side = first :: supervisorring_row_format:side(),
                count = infinity :: non_neg_integer() | infinity}).

-define(FORMAT, supervisorring_row_format).
-define(MAX_ROW_BYTES, (1024 * 1024)).
%% A larger write would hold up the other servers of its member for seconds.
-define(MAX_EDITED_BYTES, (8 * 1024 * 1024)).
%% A page keeps the thread of the port program busy for a few milliseconds.
-define(PAGE_ROWS, 2000).

%% For the handler

%% The callbacks of that code run from now on. No edit is staged.
-spec open(module(), Version :: pos_integer(), supervisorring_host:host()) -> ok.
open(Module, Version, Host) -> set(#rows{module = Module, version = Version, host = Host}).

%% It may move a whole state into rows, so only the limit on all rows applies.
-spec begin_activation() -> ok.
begin_activation() -> set((erlang:get(?MODULE))#rows{exempt_bytes = infinity}).

%% It shares its step with the callbacks before it, but has the limit of a callback to itself.
-spec begin_continuation() -> ok.
begin_continuation() ->
    Rows = erlang:get(?MODULE),
    set(Rows#rows{exempt_bytes = Rows#rows.edited_bytes}).

%% A crash report would show the edits.
-spec close() -> ok.
close() ->
    erase(?MODULE),
    ok.

%% A callback has returned. Exits if its edits cannot be saved.
-spec take_change() -> none | supervisorring_row_table:change().
take_change() ->
    case erlang:get(?MODULE) of
        #rows{edits = Edits} = Rows when map_size(Edits) > 0 ->
            Settled = Rows#rows{edits = #{}, sorted = #{}, edited_bytes = 0, exempt_bytes = 0},
            set(Settled),
            {Edits, bytes_after(Edits, Settled)};
        #rows{exempt_bytes = 0} ->
            none;
        #rows{} = Rows ->
            set(Rows#rows{exempt_bytes = 0}),
            none
    end.

bytes_after(Edits, Rows) ->
    Put = [Row || {_, Bytes} = Row <- maps:to_list(Edits), Bytes =/= erase],
    {Before, Old} = find(maps:keys(Edits), Rows),

    %% Only an edit of the database by hand can make the rows larger than their record says.
    After = max(0, Before - cost(Old)) + cost(Put),
    case After > max(Before, supervisorring_row_table:max_bytes()) of
        true -> refuse("the rows would have ~b bytes, and the limit is 48 MiB", [After]);
        false -> After
    end.

cost(Rows) -> lists:sum([?FORMAT:cost(Name, Bytes) || {Name, Bytes} <- Rows]).

%% For a listing

%% Runs code that belongs to an activation, and drops its edits. The calling process may be a
%% handler, whose own edits stay as they are.
-spec dry_run(module(), fun(() -> Result)) -> {ok, Result} | reads_rows.
dry_run(Module, Fun) ->
    Version = supervisorring_saved_state:version(Module),
    Outer = erlang:put(?MODULE, #rows{module = Module, version = Version, host = none,
                                      exempt_bytes = infinity}),
    try
        {ok, Fun()}
    catch
        throw:{?MODULE, reads_rows} -> reads_rows
    after
        case Outer of
            undefined -> close();
            #rows{} -> set(Outer)
        end
    end.

%% For a callback

-spec put(collection(), key(), Value :: term()) -> ok.
put(Collection, Key, Value) ->
    #rows{version = Version} = Rows = rows(put_row),
    case ?FORMAT:encode(Version, Value) of
        Bytes when byte_size(Bytes) > ?MAX_ROW_BYTES ->
            refuse("the row has ~b bytes, and the limit is 1 MiB", [byte_size(Bytes)]);
        Bytes ->
            stage(?FORMAT:name(Collection, Key), Bytes, Rows)
    end.

-spec delete(collection(), key()) -> ok.
delete(Collection, Key) -> stage(?FORMAT:name(Collection, Key), erase, rows(delete_row)).

%% The rows are read, since the record has to know their sizes.
-spec delete_range(collection(), options()) -> Deleted :: non_neg_integer().
delete_range(Collection, Options) ->
    Before = rows(delete_rows),
    Names = [Name || {Name, _Bytes} <- in_range(parse(Collection, Options), Before)],
    After = lists:foldl(fun(Name, Rows) -> with_edit(Name, erase, Rows) end, Before, Names),

    Added = max(0, After#rows.edited_bytes - Before#rows.edited_bytes),
    Exempt = case Before#rows.exempt_bytes of infinity -> infinity; Bytes -> Bytes + Added end,
    set(After#rows{exempt_bytes = Exempt}),
    length(Names).

stage(Name, Edit, Before) ->
    case with_edit(Name, Edit, Before) of
        #rows{edited_bytes = Bytes, exempt_bytes = Exempt}
          when is_integer(Exempt), Bytes - Exempt > ?MAX_EDITED_BYTES ->
            refuse("the callback changes more than 8 MiB of rows", []);
        After ->
            set(After)
    end.

with_edit(Name, Edit, #rows{edits = Edits, edited_bytes = Before} = Rows) ->
    Replaced = case Edits of #{Name := Old} -> cost_of_edit(Name, Old); #{} -> 0 end,
    Rows#rows{edits = Edits#{Name => Edit},
              sorted = maps:map(fun(Side, Names) -> with_name(Name, Side, Names) end,
                                Rows#rows.sorted),
              edited_bytes = Before - Replaced + cost_of_edit(Name, Edit)}.

with_name(Name, Side, Names) -> gb_trees:enter(distance(Side, Name), Name, Names).

%% OTP 25 cannot walk a tree backwards. An atom sorts behind all numbers.
distance(first, Name) -> Name;
distance(last, Name) -> [-Byte || Byte <- binary_to_list(Name)] ++ [shorter].

cost_of_edit(Name, erase) -> ?FORMAT:cost(Name, <<>>);
cost_of_edit(Name, Bytes) -> ?FORMAT:cost(Name, Bytes).

-spec get(collection(), key(), Default :: term()) -> term().
get(Collection, Key, Default) ->
    Rows = rows(get_row),
    case find([?FORMAT:name(Collection, Key)], Rows) of
        {_Size, [{_Name, Bytes}]} -> value(Collection, Bytes, Rows);
        {_Size, []} -> Default
    end.

-spec range(collection(), options()) -> [{key(), Value :: term()}].
range(Collection, Options) ->
    Before = rows(rows),
    #range{side = Side} = Range = parse(Collection, Options),
    Rows = sorted_from(Side, Before),
    set(Rows),
    [{?FORMAT:key(Name), value(Collection, Bytes, Rows)}
     || {Name, Bytes} <- in_range(Range, Rows#rows{edits = nearest_edits(Range, Rows)})].

sorted_from(Side, #rows{sorted = Sorted} = Rows) when is_map_key(Side, Sorted) ->
    Rows;
sorted_from(Side, #rows{sorted = Sorted, edits = Edits} = Rows) ->
    Add = fun(Name, _Edit, Names) -> with_name(Name, Side, Names) end,
    Rows#rows{sorted = Sorted#{Side => maps:fold(Add, gb_trees:empty(), Edits)}}.

%% An edit beyond as many puts as the range counts cannot change the result.
nearest_edits(#range{side = Side, from = From, until = Until} = Range, Rows) ->
    Start = distance(Side, case Side of first -> From; last -> Until end),
    Names = gb_trees:iterator_from(Start, map_get(Side, Rows#rows.sorted)),
    maps:from_list(take_edits(gb_trees:next(Names), Range, Rows#rows.edits)).

take_edits({_, Until, Names}, #range{side = last, until = Until} = Range, Edits) ->
    take_edits(gb_trees:next(Names), Range, Edits);
take_edits({_, Name, Names}, #range{from = From, until = Until, count = Count} = Range, Edits)
  when Count =/= 0, From =< Name, Name < Until ->
    Edit = map_get(Name, Edits),
    Left = case Edit of erase -> Count; _ -> less(Count, 1) end,
    [{Name, Edit} | take_edits(gb_trees:next(Names), Range#range{count = Left}, Edits)];
take_edits(_NoneInRange, _Range, _Edits) ->
    [].

in_range(#range{from = From, until = Until, side = Side, count = Count} = Range, Rows) ->
    #{stored := Stored, edits := Edits} = view({Side, ?PAGE_ROWS, From, Until}, Rows),
    case Stored of
        none -> from_side(Side, take(Count, overlay([], Edits, Side)));
        some -> from_side(Side, pages(Range, sorted(Side, maps:to_list(Edits)), Rows))
    end.

value(Collection, Bytes, #rows{module = Module, version = Own}) ->
    {Version, Saved} = ?FORMAT:decode(Bytes),
    case Version < Own andalso supervisorring_code:exports(Module, upgrade_row, 3) of
        true ->
            Upgraded = Module:upgrade_row(Version, Collection, Saved),
            _ = supervisorring_saved_state:check_upgrade({Module, <<"upgrade_row/3">>}, Saved,
                                                         Upgraded),
            supervisorring_structs:complete(Upgraded);
        false ->
            supervisorring_structs:complete(Saved)
    end.

%% Options

parse(Collection, Options) when is_map(Options) ->
    parse(Collection, maps:to_list(Options));
parse(Collection, Options) when is_list(Options) ->
    {From, Until} = ?FORMAT:bounds(Collection),
    lists:foldl(fun(Option, Range) -> option(Option, Collection, Range) end,
                #range{from = From, until = Until}, Options);
parse(_Collection, Other) ->
    bad_option(Other).

%% The empty binary is a key, so only these two are blank.
option({Name, Blank}, _Collection, Range)
  when Blank =:= nil orelse Blank =:= undefined,
       Name =:= 'after' orelse Name =:= before orelse Name =:= first orelse Name =:= last ->
    Range;
%% No name lies between a name and that name with a zero byte.
option({'after', Key}, Collection, Range) ->
    Range#range{from = <<(?FORMAT:name(Collection, Key))/binary, 0>>};
option({before, Key}, Collection, Range) ->
    Range#range{until = ?FORMAT:name(Collection, Key)};
option({Side, Count}, _Collection, #range{count = infinity} = Range)
  when Side =:= first orelse Side =:= last, is_integer(Count), Count >= 0 ->
    Range#range{side = Side, count = Count};
option(Other, _Collection, _Range) ->
    bad_option(Other).

-spec bad_option(term()) -> no_return().
bad_option(Bad) ->
    error({supervisorring, {bad_option, Bad},
           {expected, <<"after: key, before: key, and either first: count or last: count">>}}).

%% Reading

%% Returns the size of all rows before this callback, and the rows of those names.
find(Names, Rows) ->
    #{bytes := Size, stored := Stored, edits := Edits} = view({names, Names}, Rows),
    Unknown = [Name || Stored =:= some, Name <- Names, not is_map_key(Name, Edits)],
    {Size, overlay(read_named(lists:sort(Unknown), Rows), Edits, first)}.

read_named([], _Rows) ->
    [];
read_named(Names, Rows) ->
    Page = lists:sublist(Names, ?PAGE_ROWS),
    read({names, Page}, Rows) ++ read_named(lists:nthtail(length(Page), Names), Rows).

%% Takes the edits, and returns the rows, in the order of their distance from the range's side.
pages(#range{count = Count, from = From, until = Until}, _Edits, _Rows)
  when Count =:= 0; From >= Until ->
    [];
pages(#range{from = From, until = Until, side = Side, count = Count} = Range, Edits, Rows) ->
    %% Each edit may erase a row of the page.
    Asked = case Count of
                infinity -> ?PAGE_ROWS;
                _ -> min(?PAGE_ROWS, Count + length([erase || {_Name, erase} <- Edits]))
            end,
    Page = read({Side, Asked, From, Until}, Rows),

    case length(Page) < Asked of
        true ->
            take(Count, overlay(Page, maps:from_list(Edits), Side));
        false ->
            #range{from = RestFrom, until = RestUntil} = Rest = beyond(Page, Range),
            IsOfPage = fun({Name, _Edit}) -> Name < RestFrom orelse Name >= RestUntil end,
            {OfPage, Later} = lists:splitwith(IsOfPage, Edits),
            Found = take(Count, overlay(Page, maps:from_list(OfPage), Side)),
            Found ++ pages(Rest#range{count = less(Count, length(Found))}, Later, Rows)
    end.

beyond(Page, #range{side = first} = Range) ->
    {Last, _Bytes} = lists:last(Page),
    Range#range{from = <<Last/binary, 0>>};
beyond([{First, _Bytes} | _], #range{side = last} = Range) ->
    Range#range{until = First}.

overlay(Stored, Edits, Side) ->
    All = maps:to_list(maps:merge(maps:from_list(Stored), Edits)),
    sorted(Side, [Row || {_, Bytes} = Row <- All, Bytes =/= erase]).

sorted(Side, Rows) -> from_side(Side, lists:sort(Rows)).

from_side(first, Rows) -> Rows;
from_side(last, Rows) -> lists:reverse(Rows).

take(infinity, Rows) -> Rows;
take(Count, Rows) -> lists:sublist(Rows, Count).

less(infinity, _Taken) -> infinity;
less(Count, Taken) -> Count - Taken.

%% Returns the front's view with this callback's edits on top.
view(_Query, #rows{host = none}) ->
    throw({?MODULE, reads_rows});
view(Query, #rows{edits = Own}) ->
    #{edits := Unsaved} = View = supervisorring_context:ask_front(view_rows, Query),
    View#{edits := maps:merge(Unsaved, supervisorring_row_table:select(Query, Own))}.

%% A binary describes damage or a refusal. After any other error this instance may have been
%% replaced, so the front ends as after a failed write, and no callback can catch that.
read(Query, #rows{host = Host}) ->
    case supervisorring_host:read_rows(Query, Host) of
        {ok, SideRows} -> [{Name, Bytes} || {Name, _Due, Bytes} <- SideRows];
        {error, Text} when is_binary(Text) -> exit({not_saved, Text});
        {error, Outage} -> supervisorring_context:ask_front(store_failed, Outage)
    end.

%% The callback

rows(Function) ->
    supervisorring_context:require_saved(Function),
    erlang:get(?MODULE).

set(Rows) ->
    erlang:put(?MODULE, Rows),
    ok.

-spec refuse(io:format(), [term()]) -> no_return().
refuse(Format, Args) -> exit({not_saved, iolist_to_binary(io_lib:format(Format, Args))}).
