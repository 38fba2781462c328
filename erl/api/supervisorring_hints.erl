%% Explains results that would mislead the caller on their own.
-module(supervisorring_hints).

-export([after_exec/3, refuse_name/1]).

%% Returns the result of exec. If a C node has refused the function, it logs what to use instead,
%% once for each supervisor.
-spec after_exec(supervisorring:sup(), supervisorring:id(), Result) -> Result when Result :: term().
after_exec(Sup, Id, {error, {no_beam, Node}} = Result) ->
    warn_once({?MODULE, exec, Sup},
              "supervisorring: exec cannot run a function for the child ~tP of ~tp, because its "
              "owner ~tp is a C node. Use Supervisorring.call/3 or cast/3 instead, or keep the "
              "children on BEAM nodes with members: :beam.", [Id, 10, Sup, Node]),
    Result;
after_exec(_Sup, _Id, Result) ->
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

%% A caller that does not get the local lock leaves the warning to the one that has it.
-spec warn_once(Key :: tuple(), Format :: string(), Args :: [term()]) -> ok.
warn_once(Key, Format, Args) ->
    case is_new(Key) andalso global:trans({Key, self()}, fun() -> claim(Key) end, [node()], 0) of
        true -> logger:warning(Format, Args);
        _ -> ok
    end.

-spec claim(Key :: tuple()) -> boolean().
claim(Key) ->
    IsNew = is_new(Key),
    persistent_term:put(Key, logged),
    IsNew.

-spec is_new(Key :: tuple()) -> boolean().
is_new(Key) -> persistent_term:get(Key, new) =:= new.
