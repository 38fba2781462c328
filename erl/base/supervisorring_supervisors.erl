%% The table of the supervisors that run on this member.
%%
%% A definition may be large. It is therefore stored apart from the supervisor's processes, which
%% are read for every command.
-module(supervisorring_supervisors).

-export([new/0, has_table/0, add/2, update/2, remove/1]).
-export([lookup/1, handlers/1, definition/1, all/0]).

%% `up' is true once the port program has accepted the supervisor.
-type info() :: #{name := supervisorring:sup(), global := pid(), local := pid() | undefined,
                  manager := pid(), up := boolean()}.
%% The flags and specs are those that the module's init/1 returned.
-type definition() :: #{module := module(), args := term(), flags := term(), specs := [term()]}.
-export_type([info/0, definition/0]).

%% Creates the table, which the caller owns.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public]),
    ok.

%% Returns false on a client, and while the application does not run.
-spec has_table() -> boolean().
has_table() -> ets:whereis(?MODULE) =/= undefined.

-spec add(info(), definition()) -> ok.
add(#{name := Sup} = Info, #{specs := Specs} = Definition) ->
    Handlers = [Module || {dyn_child_handler, Module} <- Specs],
    true = ets:insert(?MODULE, {Sup, Info, Handlers, Definition}),
    ok.

%% Does nothing if the supervisor is gone.
-spec update(supervisorring:sup(), #{local => pid() | undefined, manager => pid(), up => true}) ->
          ok.
update(Sup, Changes) ->
    case lookup(Sup) of
        undefined -> ok;
        Info -> _ = ets:update_element(?MODULE, Sup, {2, maps:merge(Info, Changes)}), ok
    end.

-spec remove(supervisorring:sup()) -> ok.
remove(Sup) ->
    true = ets:delete(?MODULE, Sup),
    ok.

-spec lookup(supervisorring:sup()) -> info() | undefined.
lookup(Sup) -> element_of(Sup, 2, undefined).

%% Returns the modules that list the supervisor's dynamic children.
-spec handlers(supervisorring:sup()) -> [module()].
handlers(Sup) -> element_of(Sup, 3, []).

-spec definition(supervisorring:sup()) -> definition() | #{}.
definition(Sup) -> element_of(Sup, 4, #{}).

-spec all() -> [info()].
all() -> [Info || [Info] <- ets:match(?MODULE, {'_', '$1', '_', '_'})].

element_of(Sup, Position, Default) ->
    try ets:lookup_element(?MODULE, Sup, Position)
    catch error:badarg -> Default
    end.
