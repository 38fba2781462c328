%% The application and its supervision tree. The users' supervisors are in the users' own trees.
%%
%%   supervisorring_sup             one_for_one; owns the tables
%%     stalled, admission, places, delegates, events
%%     supervisorring_member_sup    rest_for_one; runs only on a member
%%       gate, estate, relays, port
%%
%% The tables outlive every other process, so a restarted one recovers from them. Any restart below
%% supervisorring_member_sup replaces the port program, which adopts the running children.
-module(supervisorring_app).
-behaviour(application).
-behaviour(supervisor).

-export([start/2, prep_stop/1, stop/1, ensure_member/0, start_supervisor/1]).
-export([start_gate/0, init/1]).

-type tree() :: {top, supervisorring_config:role()} | member | relays.

-spec start(application:start_type(), term()) -> {ok, pid()} | {error, term()}.
start(_Type, _Args) ->
    load_modules(),
    supervisorring_workers:discover(),
    case supervisorring_settings:check() of
        ok ->
            Role = supervisorring_config:role(),
            _ = Role =:= client andalso supervisorring_config:joins_connected()
                andalso supervisorring_job:start_distribution(),
            case Role =:= client orelse supervisorring_data_dir:check() of
                {error, _} = Refused -> Refused;
                _ -> supervisor:start_link({local, supervisorring_sup}, ?MODULE, {top, Role})
            end;
        {error, _} = Error ->
            Error
    end.

%% A member leaves before it stops; its ring file stays. The crash of a permanent application also
%% stops this one, but only SIGTERM and init:stop/0 have `init' do that.
-spec prep_stop(State) -> State when State :: term().
prep_stop(State) ->
    Cause = case init:get_status() of {stopping, _} -> stop; _ -> fault end,
    _ = try supervisorring_gate:leave_ring(Cause, supervisorring_config:leave_timeout_ms())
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
    try supervisorring_supervisors:has_table() andalso
            supervisor:start_child(supervisorring_sup, member()) of
        {ok, _Pid} -> true;
        {error, {already_started, _Pid}} -> true;
        _ -> false
    catch
        exit:_ApplicationHasStopped -> false
    end.

%% Runs the start function on a member. A client with `join: :connected' shares the members'
%% supervision tree, and leaves their supervisors out.
-spec start_supervisor(fun(() -> Started)) -> Started | ignore | {error, no_program}.
start_supervisor(Start) ->
    case ensure_member() of
        true -> Start();
        false ->
            case supervisorring_config:joins_connected() andalso supervisorring_config:role() of
                client -> ignore;
                _ -> {error, no_program}
            end
    end.

%% Only the last gate knew which children were paused, and who had cached their locations. So they
%% are terminated, and the next port program restarts them.
-spec start_gate() -> {ok, pid()} | {error, term()}.
start_gate() ->
    _ = supervisorring_local:stop_all_children(),
    supervisorring_gate:start_link().

-spec init(tree()) -> {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init({top, client}) ->
    tree(one_for_one, for_any_node());
init({top, Role}) ->
    supervisorring_names:await_orphans([supervisorring_member_sup]),
    create_tables(),
    tree(one_for_one,
         for_any_node() ++ supervisorring_delegate_registry:child_specs() ++
             [events('Elixir.NanoRing.Events'), events('Elixir.Supervisorring.Events'),
              events(supervisorring_own_events) | [member() || Role =:= member]]);
init(member) ->
    supervisorring_names:await_orphans([supervisorring_gate, supervisorring_estate,
                                        supervisorring_relays, supervisorring_port]),
    tree(rest_for_one,
         [worker(gate, supervisorring_gate, {?MODULE, start_gate, []}),
          worker(estate, supervisorring_estate, {supervisorring_estate, start_link, []}),
          subtree(relays, supervisorring_relays),
          worker(port, supervisorring_port,
                 {supervisorring_port, start_link, [supervisorring_commands]})]);
init(relays) ->
    Roles = [nano_ring, super_sup, peer],
    supervisorring_names:await_orphans(lists:map(fun supervisorring_relay:name/1, Roles)),
    tree(one_for_one,
         [#{id => Role, start => {supervisorring_relay, start_link, [Role]}} || Role <- Roles]).

%% Outside a release, each module would be loaded at its first use, in the queue of the node's code
%% server. On a busy machine, the first handoffs would then keep their servers paused for seconds.
load_modules() ->
    {ok, Own} = application:get_key(supervisorring, modules),
    _ = code:ensure_modules_loaded([crypto, erpc, io_lib_format, io_lib_pretty, sys, timer | Own]),
    ok.

create_tables() ->
    supervisorring_recovery:new(),
    supervisorring_port_state:new(),
    supervisorring_pending:new(),
    supervisorring_callers:new(),
    supervisorring_children:new(),
    supervisorring_supervisors:new(),
    supervisorring_delegate_registry:new(),
    supervisorring_ring:new().

tree(Strategy, Children) -> {ok, {#{strategy => Strategy, intensity => 3, period => 5}, Children}}.

member() -> subtree(member, supervisorring_member_sup).

subtree(Id, Name) ->
    #{id => Id, start => {supervisor, start_link, [{local, Name}, ?MODULE, Id]},
      type => supervisor, modules => [?MODULE]}.

worker(Id, Module, Start) -> #{id => Id, start => Start, modules => [Module]}.

for_any_node() ->
    [worker(Id, Module, {Module, start_link, []})
     || {Id, Module} <- [{stalled, supervisorring_stalled}, {admission, supervisorring_admission},
                         {places, supervisorring_places}]].

events(Name) ->
    #{id => Name, start => {gen_event, start_link, [{local, Name}]}, modules => dynamic}.
