%% The table of all keys of the application's environment, and how their values are read.
%%
%% A string means what it says, so that System.get_env/1 can supply any value. `nil', `undefined'
%% and a blank string are the same as no value. Paths and the schema keep their literal spelling
%% here, since data may exist under it. All times are returned in milliseconds.
-module(supervisorring_settings).

-export([check/0, get/1, flags/0]).
-compile({no_auto_import, [get/1]}).

-type key() :: join | cluster_size | members | program | data_dir | workers | partitions | store
             | store_schema | sync | list_copies | weight | http | log_level
             | max_concurrent_starts | migrate_timeout_ms | leave_timeout_ms
             | forget_names_after_days | lease_ms | bootstrap | cluster_name.
-type kind() :: join | nodes | program | path | paths | store | name | address | boolean
              | {time, UnitMs :: pos_integer(), Min :: string(), Max :: string()}
              | {integer, Min :: integer(), Max :: integer()} | {one_of, [atom()]}.
-type error() :: {invalid_config, key(), Value :: term(), Expected :: binary()}.
-export_type([key/0, error/0]).

-define(APP, supervisorring).
-define(DAY_MS, 86400000).
%% Mix reads the first while it compiles.
-define(OTHER_KEYS, [prebuilt, included_applications]).

%% guides/reference/configuration.md says what each key does. A key with a flag is passed on to the
%% port program.
-spec table() -> #{key() => {kind(), Default :: term()} | {kind(), term(), Flag :: string()}}.
table() ->
    #{join => {join, undefined},
      cluster_size => {{integer, 1, 4096}, undefined, "--cluster-size"},
      bootstrap => {{one_of, [auto, manual]}, undefined},
      members => {nodes, []},
      program => {program, undefined},
      data_dir => {path, undefined},
      workers => {paths, supervisorring_workers:discovered(), "--workers"},
      partitions => {{one_of, [keep_all, quorum]}, undefined, "--partitions"},
      store => {store, "embedded"},
      store_schema => {name, "supervisorring", "--store-schema"},
      cluster_name => {name, undefined, "--cluster-name"},
      sync => {boolean, undefined, "--sync"},
      list_copies => {{integer, 1, 1000}, 2, "--list-copies"},
      weight => {{integer, 1, 16}, 1, "--weight"},
      http => {address, undefined, "--http"},
      log_level => {{one_of, [debug, info, notice, warning, error]}, undefined},
      max_concurrent_starts => {{integer, 1, 1000000}, 256, "--max-concurrent-starts"},
      migrate_timeout_ms => {{time, 1, "1s", "10m"}, 10000, "--migrate-timeout"},
      leave_timeout_ms => {{time, 1, "0s", "24h"}, 30000, "--leave-timeout"},
      forget_names_after_days =>
          {{time, ?DAY_MS, "0s", "3650d"}, 30 * ?DAY_MS, "--forget-names-after"},
      lease_ms => {{time, 1, "0s", "24h"}, 5000}}.

%% Logs a warning for each unknown key, and an error for each wrong value. Returns the first error.
-spec check() -> ok | {error, error()}.
check() ->
    Keys = maps:keys(table()),
    [logger:warning("supervisorring: the configuration key ~tp is unknown and has no effect; "
                    "the keys are ~w", [Key, lists:sort(Keys)])
     || {Key, _} <- application:get_all_env(?APP), not lists:member(Key, Keys ++ ?OTHER_KEYS)],
    Errors = case [Error || Key <- Keys, {error, Error} <- [read(Key)]] of
                 [] -> missing_quorum();
                 Wrong -> Wrong
             end,
    [logger:error("supervisorring: the configuration key ~p is ~0tP: expected ~ts",
                  [Key, Value, 30, Expected]) || {invalid_config, Key, Value, Expected} <- Errors],
    case Errors of
        [] -> ok;
        [First | _] -> {error, First}
    end.

missing_quorum() ->
    [{invalid_config, bootstrap, manual, <<":auto, since :keep_all lets a node run alone">>}
     || {get(bootstrap), get(partitions)} =:= {manual, keep_all}].

%% Returns the key's value in its normal form, or its default. A value that has become wrong since
%% check/0 counts as none.
-spec get(key()) -> term().
get(Key) ->
    case read(Key) of
        {ok, Value} -> Value;
        {error, _} -> element(2, maps:get(Key, table()))
    end.

%% Returns the port program's arguments for the keys that have a flag.
-spec flags() -> [string()].
flags() ->
    lists:append([arguments(Flag, Kind, get(Key))
                  || {Key, {Kind, _Default, Flag}} <- maps:to_list(table())]).

-spec arguments(Flag :: string(), kind(), Value :: term()) -> [string()].
arguments(_Flag, _Kind, undefined) -> [];
arguments(Flag, boolean, IsSet) -> [Flag || IsSet];
arguments(Flag, paths, Paths) -> lists:append([[Flag, Path] || Path <- Paths]);
arguments(Flag, {time, _, _, _}, Ms) -> [Flag, integer_to_list(Ms) ++ "ms"];
%% A name may begin with a hyphen.
arguments(Flag, name, Name) -> [Flag ++ "=" ++ Name];
arguments(Flag, _Kind, Value) -> [Flag, lists:concat([Value])].

-spec read(key()) -> {ok, term()} | {error, error()}.
read(Key) ->
    [Kind, Default | _] = tuple_to_list(maps:get(Key, table())),
    Given = application:get_env(?APP, Key, nil),
    try
        {ok, case is_unset(Kind, Given) of true -> Default; false -> parse(Kind, Given) end}
    catch
        error:_ -> {error, {invalid_config, Key, shown(Kind, Given), expected(Kind)}}
    end.

%% `join: []' switches off what a DistributedSupervisor does without any `join'.
is_unset(join, []) -> false;
%% `workers: []' keeps the applications' own libraries out.
is_unset(paths, []) -> false;
is_unset(_Kind, Value) when is_atom(Value) -> Value =:= nil orelse Value =:= undefined;
is_unset(Kind, Value) when Kind =:= path; Kind =:= name -> Value =:= <<>> orelse Value =:= [];
is_unset(_Kind, Value) -> is_text(Value) andalso text(Value) =:= "".

%% Raises an error for a wrong value.
-spec parse(kind(), term()) -> term().
parse(join, Value) ->
    case Value =/= [] andalso is_text(Value) andalso word(Value) of
        "connected" -> connected;
        _ -> parse(nodes, Value)
    end;
parse(nodes, Value) ->
    [node_name(Name) || Each <- items(Value), Name <- supervisorring_typed:list(Each)];
parse(program, Value) ->
    try parse(boolean, Value)
    catch error:_ ->
        case filelib:is_regular(parse(path, Value)) of
            true -> parse(path, Value);
            false -> supervisorring_typed:path(Value)
        end
    end;
parse(Kind, Value) when Kind =:= path orelse Kind =:= name,
                        not is_boolean(Value), not is_integer(Value) ->
    [_ | _] = supervisorring_typed:literal(Value);
parse(paths, Value) ->
    [parse(path, Each) || Each <- items(Value)];
parse(store, Value) ->
    case {word(Value), text(Value)} of
        {Word, _} when Word =:= "embedded"; Word =:= "memory" -> Word;
        {_, "ecto://" ++ _ = Url} -> Url;
        {_, "postgres://" ++ _ = Url} -> Url;
        {_, "postgresql://" ++ _ = Url} -> Url
    end;
parse(address, Value) when not is_boolean(Value) ->
    try "127.0.0.1:" ++ integer_to_list(parse({integer, 1, 65535}, Value))
    catch error:_ ->
        [_Host, Port] = string:split(text(Value), ":", trailing),
        _ = parse({integer, 0, 65535}, Port),
        text(Value)
    end;
parse(boolean, Value) ->
    hd([Boolean || {Boolean, Words} <- [{true, ["true", "1", "yes", "on"]},
                                        {false, ["false", "0", "no", "off"]}],
                   lists:member(word(Value), Words)]);
parse({integer, Min, Max}, Value) ->
    within([supervisorring_typed:number(Value), Min, Max]);
parse({time, UnitMs, Min, Max}, Value) ->
    within([supervisorring_typed:time_ms(Each, UnitMs) || Each <- [Value, Min, Max]]);
parse({one_of, Atoms}, Value) ->
    hd([Atom || Atom <- Atoms, Atom =:= Value orelse word(Atom) =:= word(Value)]).

within([Number, Min, Max]) when Number >= Min, Number =< Max -> Number.

node_name("dns:" ++ [_ | _] = Name) -> Name;
node_name(Name) ->
    [[_ | _], [_ | _]] = string:split(Name, "@", all),
    list_to_atom(Name).

items([First | _] = List) when not is_integer(First) -> List;
items([]) -> [];
items(One) -> [One].

is_text(Value) -> is_atom(Value) orelse is_binary(Value) orelse io_lib:char_list(Value).

text(Value) -> supervisorring_typed:text(Value).

word(Value) -> supervisorring_typed:word(Value).

%% Anything but a single word may have a password.
shown(store, Value) ->
    case is_text(Value) andalso re:run(io_lib:format("~0tp", [Value]), "^(<<)?\"?\\w+\"?(>>)?$") of
        {match, _} -> Value;
        _ -> '(hidden)'
    end;
shown(_Kind, Value) ->
    Value.

-spec expected(kind()) -> binary().
expected(join) -> <<":connected, or ", (expected(nodes))/binary>>;
expected(nodes) -> <<"node names such as app@10.0.0.5, or dns:HOST">>;
expected(program) -> <<"true, false or the path of ringnode">>;
expected(path) -> <<"a path">>;
expected(paths) -> <<"a list of paths">>;
expected(store) -> <<"embedded, memory or a URL that begins with postgres:// or ecto://">>;
expected(name) -> <<"a name">>;
expected(address) -> <<"a port, or ADDRESS:PORT">>;
expected(boolean) -> <<"true or false">>;
expected({integer, Min, Max}) ->
    iolist_to_binary(io_lib:format("an integer from ~b to ~b", [Min, Max]));
expected({time, UnitMs, Min, Max}) ->
    iolist_to_binary(["a time from ", Min, " to ", Max, ", such as \"5m\" or a number of ",
                      case UnitMs of 1 -> "milliseconds"; ?DAY_MS -> "days" end]);
expected({one_of, Atoms}) ->
    iolist_to_binary(["one of " | lists:join(", ", [atom_to_list(Atom) || Atom <- Atoms])]).
