%% One ring for all cases of a group, since forming it takes longer than most cases. Only the last
%% case may harm a member, and none may depend on an earlier one.
-module(shared_ring).

-export([start/2, or_own/2]).

%% For init_per_group/2. The function forms the ring, and returns the configuration with it.
start(Form, Config) -> Form([{?MODULE, true} | Config]).

%% For init_per_testcase/2. A case outside such a group gets a ring of its own.
or_own(Form, Config) ->
    case proplists:is_defined(?MODULE, Config) of
        true -> Config;
        false -> Form(Config)
    end.
