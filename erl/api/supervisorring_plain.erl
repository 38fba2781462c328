%% A supervisor without a module of the user's: {Supervisorring, name: MyApp.Rooms} in a supervision
%% tree. Its children are those that are added, and `children'.
%%
%% The module of a child says how its state moves: migrate(Old, New), and conflict(Other, Kept) for
%% one that ran twice. Where it has no such function, the state stays behind.
-module(supervisorring_plain).
-behaviour(supervisorring).

-include("../supervisorring.hrl").

-export([child_spec/1, start_link/1, init/1, migrate/3, conflict/3]).
%% The defaults of `use Supervisorring'.
-export([default_migrate/3, default_conflict/4, on_definition/6]).

-type option() :: {name, supervisorring:sup()}
                | {strategy, supervisor:strategy()}
                | {max_restarts, non_neg_integer()}
                | {max_seconds, pos_integer()}
                | {members, supervisorring:members()}
                | {max_children, non_neg_integer() | infinity}
                | {rebalance, join | drain}
                | {handoff, start_first | stop_first}
                | {on_crash_loop, escalate | backoff}
                | {persist, boolean()}
                | {on_demand, module()}
                | {passivate_after, timeout()}
                | {max_active, pos_integer() | infinity}
                | {children, [supervisorring:child_spec()]}.
-export_type([option/0]).

-define(PASSIVATE_AFTER_MS, 300000).

-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) ->
    #{id => name(Options), start => {?MODULE, start_link, [Options]}, type => supervisor}.

-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) ->
    Name = name(Options),
    supervisorring_connected:join(Name),
    supervisorring:start_link({local, Name}, ?MODULE, Options).

name(Options) when not is_list(Options) ->
    error({supervisorring, {expected, "a list of options"}, {got, Options}});
name(Options) ->
    case lists:keyfind(name, 1, Options) of
        {name, Name} when is_atom(Name), Name =/= nil -> Name;
        _ -> error({supervisorring, {expected, "name: with an atom"}, {got, Options}})
    end.

%% Runs where the child moves to, or where it was.
-spec migrate({supervisorring:id(), worker | supervisor, [module()] | dynamic}, pid(), pid()) ->
          term().
migrate(Child, Old, New) ->
    ask_module(Child, migrate, [Old, New]).

-spec conflict({supervisorring:id(), worker | supervisor, [module()] | dynamic}, pid(), pid()) ->
          term().
conflict(Child, Other, Kept) ->
    ask_module(Child, conflict, [Other, Kept]).

%% While this process has the key ?MODULE, migrate/3 stands in for conflict/3.
-spec default_migrate(tuple(), pid(), pid()) -> term().
default_migrate(Child, Old, New) ->
    case erase(?MODULE) of
        conflict -> conflict(Child, Old, New);
        undefined -> migrate(Child, Old, New)
    end.

%% Uses the supervisor's own migrate/3 if it has one, and otherwise the child's conflict/2.
-spec default_conflict(module(), tuple(), pid(), pid()) -> term().
default_conflict(Module, Child, Other, Kept) ->
    put(?MODULE, conflict),
    Result = Module:migrate(Child, Other, Kept),
    case erase(?MODULE) of
        conflict -> ?RAN(migrate);
        undefined -> Result
    end.

%% Elixir calls it for each function of a module that has `use Supervisorring'. The attribute tells
%% supervisorring_transfer which defaults the module has kept.
-spec on_definition(Env :: #{module := module(), atom() => term()}, Kind :: atom(), Name :: atom(),
                    Args :: [term()], Guards :: term(), Body :: term()) -> ok.
on_definition(#{module := Module}, def, Name, [_, _, _], _Guards, _Body)
  when Name =:= migrate; Name =:= conflict ->
    Elixir = 'Elixir.Module',
    Defaults = Elixir:get_attribute(Module, supervisorring_defaults),
    Elixir:put_attribute(Module, supervisorring_defaults, lists:delete(Name, Defaults));
on_definition(_Env, _Kind, _Name, _Args, _Guards, _Body) ->
    ok.

ask_module({_Id, _Type, [Module]}, Function, Pids) ->
    Loaded = code:ensure_loaded(Module),
    case erlang:function_exported(Module, Function, 2) of
        true -> apply(Module, Function, Pids);
        false when Loaded =/= {module, Module} -> without_module(Module, Function, Pids);
        false ->
            _ = [supervisorring_transfer:note_no_migrate(Module)
                 || Function =:= migrate, not is_server(Module)],
            ?RAN(none)
    end;
ask_module(_Child, _Function, _Pids) -> ?RAN(none).

%% A C++ child has save_state() instead of a module. But the module of a running process is only
%% being compiled, so its handoff has to fail and keep the state.
without_module(Module, Function, Pids) ->
    case [Pid || Pid <- Pids, node(Pid) =:= node(),
                 {Of, _, _} <- [proc_lib:initial_call(Pid)], Of =:= Module] of
        [] -> ?RAN(none);
        [_ | _] -> apply(Module, Function, Pids)
    end.

%% Its state travels through the store.
is_server(Module) ->
    lists:member({behaviour, [supervisorring_server]}, Module:module_info(attributes)).

%% Options are named as Elixir's supervisors name them, with their defaults.
-spec init([option()]) -> {ok, {supervisorring:flags(), [supervisorring:child_spec()]}}.
init(Options) ->
    Given = maps:remove(name, maps:from_list(supervisorring_typed:without_blanks(Options))),
    Plain = #{strategy => one_for_one, max_restarts => 3, max_seconds => 5, members => all,
              max_children => infinity, rebalance => join, handoff => undefined,
              on_crash_loop => escalate, persist => true, children => []},
    Defaults = case Given of
                   #{on_demand := Module} ->
                       Plain#{on_demand => Module, passivate_after => ?PASSIVATE_AFTER_MS,
                              max_active => infinity, on_crash_loop => backoff};
                   #{} -> Plain
               end,
    case maps:keys(maps:without(maps:keys(Defaults), Given)) of
        [] -> ok;
        Unknown -> error({supervisorring, {unknown_options, Unknown},
                          {expected, lists:usort([name, on_demand | maps:keys(Defaults)])}})
    end,
    #{max_restarts := Intensity, max_seconds := Period, children := Children} = All =
        maps:merge(Defaults, Given),
    Flags = maps:without([max_restarts, max_seconds, children], All),
    {ok, {Flags#{intensity => Intensity, period => Period}, Children}}.
