%% The time by which a request has to be over. Each of its steps takes what is left.
-module(supervisorring_deadline).

-export([from_timeout/1, left/1]).

%% It is the monotonic time in milliseconds.
-type t() :: integer() | infinity.
-export_type([t/0]).

-spec from_timeout(timeout()) -> t().
from_timeout(infinity) -> infinity;
from_timeout(Ms) -> erlang:monotonic_time(millisecond) + Ms.

-spec left(t()) -> timeout().
left(infinity) -> infinity;
left(Deadline) -> max(0, Deadline - erlang:monotonic_time(millisecond)).
