%% Measures the VM's tables for the port program, which warns and makes room before they are full.
-module(supervisorring_resources).

-export([read/0, is_far_off/1]).

-type usage() :: {Used :: non_neg_integer(), Limit :: pos_integer()}.
-type report() :: {resources, Processes :: usage(), Atoms :: usage(), Ports :: usage()}.
-export_type([report/0]).

%% The program keeps a twentieth of the table free, which has to cover this inaccuracy.
-define(STEPS, 256).

-spec read() -> report().
read() ->
    {resources, {erlang:system_info(process_count), erlang:system_info(process_limit)},
     {erlang:system_info(atom_count), erlang:system_info(atom_limit)},
     {erlang:system_info(port_count), erlang:system_info(port_limit)}}.

%% Tells whether so many processes have come or gone that the next report cannot wait for its time.
-spec is_far_off(report() | none) -> boolean().
is_far_off(none) ->
    true;
is_far_off({resources, {Count, Limit}, _, _}) ->
    abs(erlang:system_info(process_count) - Count) > Limit div ?STEPS.
