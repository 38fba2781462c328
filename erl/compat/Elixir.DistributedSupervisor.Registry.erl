%% @doc The names of a `DistributedSupervisor''s children:
%% `{:via, DistributedSupervisor.Registry, {Name, Id}}'.
%%
%% Only a child has such a name, and takes it while it starts. That is when the listeners of its
%% supervisor hear of it.
-module('Elixir.DistributedSupervisor.Registry').

-export([register_name/2, unregister_name/1, whereis_name/1, send/2, '__info__'/1]).

%% @doc Yes to a child that starts under this name, no to all others.
-spec register_name(supervisorring:child_name(), pid()) -> yes | no.
register_name(Child, Pid) ->
    Answer = supervisorring:register_name(Child, Pid),
    _ = Answer =:= yes andalso supervisorring_listeners:started(Child, Pid),
    Answer.

%% @doc Does nothing: a child has its name until it ends.
-spec unregister_name(supervisorring:child_name()) -> ok.
unregister_name(Child) ->
    supervisorring:unregister_name(Child).

%% @doc The pid of a running child.
-spec whereis_name(supervisorring:child_name()) -> pid() | undefined.
whereis_name(Child) ->
    supervisorring:whereis_name(Child).

%% @doc Sends a message to a running child and returns it; raises badarg where there is none.
-spec send(supervisorring:child_name(), Message) -> Message when Message :: term().
send(Child, Message) ->
    case whereis_name(Child) of
        undefined -> error(badarg, [Child, Message]);
        Pid -> Pid ! Message
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
