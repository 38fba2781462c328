%% <Sup>.GlobalSup: an OTP supervisor over the local supervisor and the child manager.
%%
%% When one of the two ends, both start again, and with them all children of this node. More than
%% two restarts within twice the local supervisor's period end it with `shutdown', and the members
%% are told. An auto_shutdown ends it the same way, by order of the program, and nobody is told.
%%
%% The user's init/1 runs here. What it returns is checked as OTP's supervisor checks it, with OTP's
%% own terms for what is wrong.
-module(supervisorring_global).
-behaviour(supervisor).

-export([start_link/3, init/1]).
-export([global_name/1, is_flag/1]).

-define(MAX_RESTARTS, 2).
%% What OTP's flag map may hold besides.
-define(OURS, [members, max_children, rebalance, handoff, on_crash_loop, persist, on_demand,
               passivate_after, max_active]).
-define(CLEAR_WITHIN_MS, 5000).

%% Starts the supervisor Sup of this node, with the children that belong here.
-spec start_link(supervisorring:sup(), module(), term()) ->
          {ok, pid()} | ignore | {error, term()}.
start_link(Sup, Module, Args) ->
    case supervisor:start_link({local, global_name(Sup)}, ?MODULE, {Sup, Module, Args}) of
        {error, {shutdown, {failed_to_start_child, _Child, Reason}}} -> {error, Reason};
        Result -> Result
    end.

%% <Sup>.GlobalSup
-spec global_name(supervisorring:sup()) -> atom().
global_name(Sup) ->
    binary_to_atom(<<(atom_to_binary(Sup))/binary, ".GlobalSup">>).

%% Called by OTP's supervisor. A thrown {stop, Reason} is what gen_server takes for the
%% result of OTP's own init/1: so the start ends with Reason and nothing around it.
-spec init({supervisorring:sup(), module(), term()} | [Flags :: term()]) ->
          {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}} | ignore.
init([Flags]) ->
    {ok, {Flags, []}};
init({Sup, Module, Args}) ->
    supervisorring_names:await_orphans([Sup, supervisorring_names:manager_name(Sup)]),
    case Module:init(Args) of
        {ok, {GivenFlags, Given}} ->
            Flags = complete_flags(GivenFlags),
            Specs = complete(Given),
            Period = check(Flags, Specs),
            _ = supervisorring_on_demand:declare(Sup, Flags),
            supervisorring_module_check:start(Sup, Flags),
            is_map(Flags) andalso not maps:get(persist, Flags, true)
                andalso clear(Sup, Specs, ?CLEAR_WITHIN_MS),
            {ok, {#{strategy => one_for_all, intensity => ?MAX_RESTARTS, period => 2 * Period},
                  [#{id => local_sup, type => supervisor, shutdown => infinity,
                     start => {supervisorring_local, start_link, [Sup]}},
                   %% It may have this member leave first, which has a time of its own.
                   #{id => child_manager, shutdown => infinity,
                     start => {supervisorring_relay, start_manager,
                               [Sup, Module, Args, {with_disclosure(Flags), Specs}]}}]}};
        ignore ->
            ignore;
        Other ->
            throw({stop, {bad_return, {Module, init, Other}}})
    end.

%% OTP's own flags are checked as OTP does. Release 1.0 of the legacy library takes only a strategy,
%% and has Elixir's defaults.
complete_flags(Strategy) when Strategy =:= one_for_one; Strategy =:= one_for_all;
                              Strategy =:= rest_for_one ->
    {Strategy, 3, 5};
complete_flags(#{} = Flags) ->
    maps:without([Key || Key <- ?OURS, supervisorring_typed:is_blank(maps:get(Key, Flags, nil))],
                 Flags);
complete_flags(Flags) ->
    Flags.

%% This tells how much of a server's messages and crashes the log and the HTTP port may show.
with_disclosure(#{on_demand := Module} = Flags) ->
    case supervisorring_code:is_loaded(Module) andalso
        not erlang:function_exported(Module, format_status, 1) of
        true -> Flags#{hides_nothing => true};
        false -> Flags
    end;
with_disclosure(Flags) ->
    Flags.

%% See cnode/api/data/unowned_data.h. A member that gets into no view is waiting for others, who
%% have the data.
clear(Sup, Specs, LeftMs) ->
    Ids = [supervisorring_specs:id(Spec) || Spec <- Specs, not is_handler(Spec)],
    case supervisorring_inputs:request(clear, [Sup, Ids]) of
        wait when LeftMs > 0 -> timer:sleep(10), clear(Sup, Specs, LeftMs - 10);
        {error, Why} -> throw({stop, {not_cleared, Why}});
        _ -> ok
    end.

%% OTP's supervisor itself looks at the flags: its checks are not exported otherwise. What it
%% would run and cannot be placed, children without ids of their own, is no strategy here.
check(Flags, Specs) ->
    strategy(Flags) =:= simple_one_for_one
        andalso throw({stop, {supervisor_data, {invalid_strategy, simple_one_for_one}}}),
    case supervisor:init({self, ?MODULE, [otp_flags(Flags)]}) of
        {stop, Reason} -> throw({stop, Reason});
        _Ok -> ok  % with `hibernate' from OTP 27 on
    end,
    [throw({stop, {supervisor_data, {fault(Key), Value}}})
     || {Key, Value} <- maps:to_list(ours(Flags)), not is_flag({Key, Value})],
    is_list(Specs) orelse throw({stop, {start_spec, {invalid_child_spec, Specs}}}),
    is_map_key(on_demand, ours(Flags)) andalso Specs =/= []
        andalso throw({stop, {start_spec, {on_demand_takes_no_children, Specs}}}),
    Children = [Spec || Spec <- Specs, not is_handler(Spec)],
    case supervisor:check_childspecs(Children, auto_shutdown(Flags)) of
        ok -> period(Flags);
        {error, Reason1} -> throw({stop, {start_spec, Reason1}})
    end.

strategy({Strategy, _MaxR, _MaxT}) -> Strategy;
strategy(#{strategy := Strategy}) -> Strategy;
strategy(_Flags) -> one_for_one.

complete([Spec | Rest]) ->
    [case is_handler(Spec) of
         true -> Spec;
         false -> supervisorring_specs:complete(Spec)
     end | complete(Rest)];
complete(Rest) ->
    Rest.

is_handler({dyn_child_handler, Module}) -> is_atom(Module);
is_handler(_Spec) -> false.

otp_flags(#{} = Flags) -> maps:without(?OURS, Flags);
otp_flags(Flags) -> Flags.

ours(#{} = Flags) -> maps:with(?OURS, Flags);
ours(_Flags) -> #{}.

fault(members) -> invalid_members;
fault(max_children) -> invalid_max_children;
fault(rebalance) -> invalid_rebalance;
fault(handoff) -> invalid_handoff;
fault(on_crash_loop) -> invalid_on_crash_loop;
fault(on_demand) -> invalid_on_demand;
fault(passivate_after) -> invalid_passivate_after;
fault(max_active) -> invalid_max_active;
fault(persist) -> invalid_persist.

%% Whether a flag that OTP does not know has such a value.
-spec is_flag({atom(), term()}) -> boolean().
is_flag({members, Members}) -> is_set(Members);
is_flag({max_children, Most}) -> Most =:= infinity orelse (is_integer(Most) andalso Most >= 0);
is_flag({rebalance, When}) -> lists:member(When, [join, drain]);
is_flag({handoff, Order}) -> lists:member(Order, [start_first, stop_first]);
is_flag({on_crash_loop, What}) -> lists:member(What, [escalate, backoff]);
is_flag({on_demand, Module}) -> is_atom(Module) andalso Module =/= nil;
is_flag({Limit, Most}) when Limit =:= passivate_after; Limit =:= max_active ->
    Most =:= infinity orelse (is_integer(Most) andalso Most > 0);
is_flag({persist, Persist}) -> is_boolean(Persist).

is_set([_ | _] = Nodes) -> is_names(Nodes);
is_set(Set) -> lists:member(Set, [all, native, beam]).

is_names([Node | Rest]) -> is_atom(Node) andalso is_names(Rest);
is_names(Rest) -> Rest =:= [].

auto_shutdown(#{auto_shutdown := AutoShutdown}) -> AutoShutdown;
auto_shutdown(_Flags) -> never.

period({_Strategy, _MaxR, MaxT}) -> MaxT;
period(#{} = Flags) -> maps:get(period, Flags, 5).
