%% The application: starts what a member of the ring needs, or nothing for a client of its members
%% (supervisorring_config:role/0).
%%
%% What a process needs starts before it and takes it along when it ends (rest_for_one). The owner
%% of the program comes last, so that its end takes nothing along. The users' supervisors are in
%% the users' own trees.
-module(supervisorring_app).
-behaviour(application).
-behaviour(supervisor).

-export([start/2, prep_stop/1, stop/1]).
-export([start_relays/0, init/1]).

%% Starts the tree of processes.
-spec start(application:start_type(), term()) -> {ok, pid()} | {error, term()}.
start(_Type, _Args) ->
    case supervisorring_settings:check() of
        ok ->
            Role = supervisorring_config:role(),
            supervisor:start_link({local, supervisorring_sup}, ?MODULE, Role);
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

%% The ring is of no use any more.
-spec stop(term()) -> ok.
stop(_State) ->
    _ = is_alive() orelse file:del_dir_r(supervisorring_data_dir:nameless()),
    supervisorring_ring:clear().

%% Starts the processes with registered names that the program speaks by.
-spec start_relays() -> {ok, pid()} | {error, term()}.
start_relays() ->
    supervisor:start_link({local, supervisorring_relays}, ?MODULE, relays).

%% Called by OTP's supervisor.
-spec init(member | client | relays) -> {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init(client) ->
    {ok, {#{}, [places()]}};
init(member) ->
    {ok, {#{strategy => rest_for_one, intensity => 3, period => 5},
          [supervisorring_delegate:child_spec(),
           #{id => estate, start => {supervisorring_estate, start_link, []}},
           #{id => gate, start => {supervisorring_gate, start_link, []}},
           places(),
           events('Elixir.NanoRing.Events'),
           events('Elixir.Supervisorring.Events'),
           #{id => relays, start => {?MODULE, start_relays, []}, type => supervisor},
           #{id => port, start => {supervisorring_port, start_link, []}}]}};
init(relays) ->
    {ok, {#{strategy => one_for_one, intensity => 3, period => 5},
          [#{id => Role, start => {supervisorring_relay, start_link, [Role]}}
           || Role <- [nano_ring, super_sup, peer]]}}.

places() ->
    #{id => places, start => {supervisorring_places, start_link, []}}.

events(Name) ->
    #{id => Name, start => {gen_event, start_link, [{local, Name}]}, modules => dynamic}.
