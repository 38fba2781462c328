%% Measures the VM's tables for the port program, which warns and makes room before they are full.
%% The report also says whether a release is still booting, and so may yet start supervisors.
-module(supervisorring_resources).

-export([read/0, is_booting/0, is_far_off/1]).

-type usage() :: {Used :: non_neg_integer(), Limit :: pos_integer()}.
-type report() :: {resources, Processes :: usage(), Atoms :: usage(), Ports :: usage(),
                   IsBooting :: boolean()}.
-export_type([report/0]).

%% The program keeps a twentieth of the table free, which has to cover this inaccuracy.
-define(STEPS, 256).

-spec read() -> report().
read() ->
    {resources, {erlang:system_info(process_count), erlang:system_info(process_limit)},
     {erlang:system_info(atom_count), erlang:system_info(atom_limit)},
     {erlang:system_info(port_count), erlang:system_info(port_limit)}, is_booting()}.

-spec is_booting() -> boolean().
is_booting() ->
    supervisorring_environment:is_release() andalso element(1, init:get_status()) =:= starting.

%% Tells whether so many processes have come or gone that the next report cannot wait for its time.
-spec is_far_off(report() | none) -> boolean().
is_far_off(none) ->
    true;
is_far_off({resources, {Count, Limit}, _, _, _}) ->
    abs(erlang:system_info(process_count) - Count) > Limit div ?STEPS.
