%% What turns one term into another, for terms that are mostly the same maps.
-module(supervisorring_patch).

-export([diff/2, patch/2, parts/2]).

-export_type([t/0]).

%% A term in the place of the old one, or a map's keys that have changed and those that are gone.
-type t() :: {set, term()} | {map, #{term() => t()}, [term()]}.

%% A C node refuses a patch that goes into more maps. What is deeper is sent whole.
-define(MAX_DEPTH, 100).

-spec diff(Old :: term(), New :: term()) -> t().
diff(Old, New) ->
    diff(Old, New, ?MAX_DEPTH).

diff(#{} = Old, #{} = New, Depth) when Depth > 0 ->
    Changed = maps:fold(fun(Key, Value, Changed) ->
                            case Old of
                                #{Key := Value} -> Changed;
                                #{Key := Before} -> Changed#{Key => diff(Before, Value, Depth - 1)};
                                #{} -> Changed#{Key => {set, Value}}
                            end
                        end, #{}, New),
    {map, Changed, [Key || Key <- maps:keys(Old), not is_map_key(Key, New)]};
diff(_Old, New, _Depth) ->
    {set, New}.

%% Raises an error for a patch that does not fit. A map that is not there yet is an empty one.
-spec patch(t(), Old :: term()) -> New :: term().
patch({set, New}, _Old) ->
    New;
patch({map, Changed, Removed}, #{} = Old) ->
    maps:without(Removed, maps:fold(fun(Key, Patch, New) ->
                                        New#{Key => patch(Patch, maps:get(Key, Old, #{}))}
                                    end, Old, Changed)).

%% The same in several patches of about so many bytes, one after the other.
-spec parts(t(), pos_integer()) -> [t(), ...].
parts(Patch, Bytes) ->
    parts(Patch, Bytes, ?MAX_DEPTH).

parts(Patch, Bytes, Depth) ->
    case erlang:external_size(Patch) =< Bytes of
        true -> [Patch];
        false -> split(Patch, Bytes, Depth)
    end.

split({set, Map}, Bytes, Depth) when is_map(Map), map_size(Map) > 0, Depth > 0 ->
    [{set, #{}}
     | split({map, maps:map(fun(_Key, Value) -> {set, Value} end, Map), []}, Bytes, Depth)];
split({map, Changed, Removed}, Bytes, Depth) when map_size(Changed) > 1 ->
    {First, Second} = lists:split(map_size(Changed) div 2, maps:to_list(Changed)),
    parts({map, maps:from_list(First), Removed}, Bytes, Depth)
        ++ parts({map, maps:from_list(Second), []}, Bytes, Depth);
split({map, Changed, Removed}, Bytes, Depth) when map_size(Changed) =:= 1 ->
    [{Key, Patch}] = maps:to_list(Changed),
    [First | More] = parts(Patch, Bytes, Depth - 1),
    [{map, #{Key => First}, Removed} | [{map, #{Key => Part}, []} || Part <- More]];
split(Patch, _Bytes, _Depth) ->
    [Patch].
