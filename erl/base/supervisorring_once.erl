%% Logs a hint about the user's code once on each node, however many processes run that code.
-module(supervisorring_once).

-export([log/4, is_logged/1]).

-spec log(Key :: term(), logger:level(), io:format(), Args :: [term()]) -> ok.
log(Key, Level, Format, Args) ->
    case claim(Key) of
        true -> logger:log(Level, "supervisorring: " ++ Format, Args);
        false -> ok
    end.

-spec is_logged(Key :: term()) -> boolean().
is_logged(Key) -> persistent_term:get({?MODULE, Key}, false).

%% The table's name is the lock, since a unit test may run without this application's processes.
claim(Key) ->
    try not is_logged(Key) andalso ets:new(?MODULE, [named_table]) of
        false ->
            false;
        Lock ->
            IsFirst = not is_logged(Key),
            persistent_term:put({?MODULE, Key}, true),
            ets:delete(Lock),
            IsFirst
    catch
        error:badarg -> timer:sleep(1), claim(Key)
    end.
