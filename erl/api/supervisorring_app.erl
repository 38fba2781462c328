%% The application and its supervision tree. The users' supervisors are in the users' own trees.
%%
%%   supervisorring_sup             one_for_one; owns the tables of supervisorring_estate
%%     places, delegates, events
%%     supervisorring_member_sup    rest_for_one; runs only on a member
%%       gate, estate, relays, port
%%
%% The tables outlive every other process, so a restarted one recovers from them. Any restart below
%% supervisorring_member_sup replaces the port program, which adopts the running children.
-module(supervisorring_app).
-behaviour(application).
-behaviour(supervisor).

-export([start/2, prep_stop/1, stop/1, ensure_member/0]).
-export([start_gate/0, init/1]).

-type tree() :: {top, supervisorring_config:role()} | member | relays.

-spec start(application:start_type(), term()) -> {ok, pid()} | {error, term()}.
start(_Type, _Args) ->
    case supervisorring_settings:check() of
        ok ->
            Role = supervisorring_config:role(),
            _ = Role =:= client andalso supervisorring_config:joins_connected()
                andalso supervisorring_job:start_distribution(),
            supervisor:start_link({local, supervisorring_sup}, ?MODULE, {top, Role});
        {error, _} = Error ->
            Error
    end.

%% A member leaves before it stops; its ring file stays.
-spec prep_stop(State) -> State when State :: term().
prep_stop(State) ->
    _ = try supervisorring:leave()
        catch exit:_NotInTimeOrAClient -> ok
        end,
    State.

-spec stop(term()) -> ok.
stop(_State) ->
    supervisorring_data_dir:release(),
    supervisorring_ring:clear().

%% Makes a node on standby a member. Returns false on a client, and without the application.
-spec ensure_member() -> boolean().
ensure_member() ->
    try supervisorring_estate:exists() andalso
            supervisor:start_child(supervisorring_sup, member()) of
        {ok, _Pid} -> true;
        {error, {already_started, _Pid}} -> true;
        _ -> false
    catch
        exit:_ApplicationHasStopped -> false
    end.

%% Only the last gate knew which children were paused, and who had cached their locations. So they
%% are terminated, and the next port program restarts them.
-spec start_gate() -> {ok, pid()} | {error, term()}.
start_gate() ->
    _ = supervisorring_local:stop_all_children(),
    supervisorring_gate:start_link().

-spec init(tree()) -> {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init({top, client}) ->
    tree(one_for_one, [places()]);
init({top, Role}) ->
    supervisorring_names:await_orphans([supervisorring_member_sup]),
    supervisorring_estate:new(),
    tree(one_for_one,
         [places() | supervisorring_delegate:child_specs()] ++
             [events('Elixir.NanoRing.Events'), events('Elixir.Supervisorring.Events')
              | [member() || Role =:= member]]);
init(member) ->
    supervisorring_names:await_orphans([supervisorring_gate, supervisorring_estate,
                                        supervisorring_relays, supervisorring_port]),
    tree(rest_for_one,
         [worker(gate, supervisorring_gate, {?MODULE, start_gate, []}),
          worker(estate, supervisorring_estate, {supervisorring_estate, start_link, []}),
          subtree(relays, supervisorring_relays),
          worker(port, supervisorring_port, {supervisorring_port, start_link, []})]);
init(relays) ->
    Roles = [nano_ring, super_sup, peer],
    supervisorring_names:await_orphans(lists:map(fun supervisorring_relay:name/1, Roles)),
    tree(one_for_one,
         [#{id => Role, start => {supervisorring_relay, start_link, [Role]}} || Role <- Roles]).

tree(Strategy, Children) -> {ok, {#{strategy => Strategy, intensity => 3, period => 5}, Children}}.

member() -> subtree(member, supervisorring_member_sup).

subtree(Id, Name) ->
    #{id => Id, start => {supervisor, start_link, [{local, Name}, ?MODULE, Id]},
      type => supervisor, modules => [?MODULE]}.

worker(Id, Module, Start) -> #{id => Id, start => Start, modules => [Module]}.

places() ->
    #{id => places, start => {supervisorring_places, start_link, []}}.

events(Name) ->
    #{id => Name, start => {gen_event, start_link, [{local, Name}]}, modules => dynamic}.
