%% Explains results that would mislead the caller on their own.
-module(supervisorring_hints).

-export([after_exec/3, refuse_name/1, bad_name/1]).

%% Returns the result of exec. If a C node has refused the function, it logs what to use instead,
%% once for each supervisor. That counts as a failed call too, since callers may ignore the result.
-spec after_exec(supervisorring:sup(), supervisorring:id(), Result) -> Result when Result :: term().
after_exec(Sup, Id, {error, {no_beam, Node}} = Result) ->
    supervisorring_once:log({exec, Sup}, warning,
                            "exec cannot run a function for the child ~tP of ~tp, because its "
                            "owner ~tp is a C node. Use Supervisorring.call/3 or cast/3 instead, "
                            "or keep the children on BEAM nodes with members: :beam.",
                            [Id, 10, Sup, Node]),
    supervisorring_outcomes:failed(Sup, Id, {no_beam, exec}),
    Result;
after_exec(_Sup, _Id, {error, _} = Result) ->
    Result;
after_exec(Sup, Id, Result) ->
    supervisorring_outcomes:answered(Sup, Id),
    Result.

%% Refuses a `via' name that is not the calling child's own. OTP's behaviours would turn `no' into
%% `{already_started, undefined}', which callers take for success, so their start fails instead.
-spec refuse_name(supervisorring:child_name()) -> no.
refuse_name(Name) ->
    {current_stacktrace, Stack} = process_info(self(), current_stacktrace),
    case [Frame || {gen, register_name, _, _} = Frame <- Stack] of
        [] -> no;
        [_ | _] -> exit({name_is_not_child_id, Name})
    end.

%% Horde's and Elixir's registries take a value as a third element.
-spec bad_name(term()) -> no_return().
bad_name(Name) ->
    error({supervisorring, {bad_via_name, Name},
           {expected, <<"{supervisor, id}: a :via name cannot have a value, so keep that in the "
                        "child's state">>}}).
