%% Upper bounds on the wall clock. They hold only on a machine that does nothing else, so only a run
%% with TIMED=1 checks them. test/system_tests.cmake has such a run for each suite that has one.
-module(promptness).

-export([within/2]).

%% Returns the result of Fun, which should take less than that time. It works on any node.
-spec within(pos_integer(), fun(() -> Result)) -> Result.
within(LimitMs, Fun) ->
    {Us, Result} = timer:tc(Fun),
    case os:getenv("TIMED", "") of
        [_ | _] when Us >= 1000 * LimitMs -> error({late, Us div 1000, ms, promised, LimitMs});
        _ -> Result
    end.
