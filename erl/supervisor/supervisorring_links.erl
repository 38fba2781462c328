%% The processes that a start function has linked, apart from the child.
%%
%% In OTP they are linked to the supervisor, so the end of one child does not affect them. Here the
%% start function runs in the child's keeper, whose exit signal must therefore not reach them.
-module(supervisorring_links).

-export([release/1, kill_start/2]).

%% Unlinks the calling keeper from the processes that it has not spawned. Returns those that it has
%% spawned and that are still linked, for which it has to stay as their parent.
-spec release(Supervisor :: pid()) -> [pid()].
release(Supervisor) ->
    {Spawned, Others} = linked(self(), Supervisor),
    lists:foreach(fun unlink/1, Others),
    Spawned.

%% Kills the child that the keeper is starting. The keeper is killed too, unless its exit signal
%% would reach another process. The caller gets no such signal.
-spec kill_start(Keeper :: pid(), Supervisor :: pid()) -> ok.
kill_start(Keeper, Supervisor) ->
    {Spawned, Others} = linked(Keeper, Supervisor),
    Children = possible_children(Keeper, Spawned),
    Killed = case (Spawned -- Children) ++ Others of
                 [] -> unlink(Keeper), Children ++ [Keeper];
                 _Shared -> Children
             end,
    lists:foreach(fun(Pid) -> exit(Pid, kill) end, Killed).

-spec linked(pid(), pid()) -> {Spawned :: [pid()], Others :: [pid()]}.
linked(Keeper, Supervisor) ->
    Pids = [Pid || {links, Links} <- [process_info(Keeper, links)], Pid <- Links, is_pid(Pid),
                   Pid =/= Supervisor],
    lists:partition(fun(Pid) -> is_parent(Keeper, Pid) end, Pids).

-spec is_parent(pid(), pid()) -> boolean().
is_parent(Keeper, Pid) ->
    node(Pid) =:= node() andalso process_info(Pid, parent) =:= {parent, Keeper}.

%% The child is the process for whose init the keeper waits, which only its innermost stack frame
%% reveals. If it waits for something else, any process that it has spawned may be the child.
-spec possible_children(pid(), Spawned :: [pid()]) -> [pid()].
possible_children(Keeper, [_, _ | _] = Spawned) ->
    case process_info(Keeper, [current_function, backtrace]) of
        [{current_function, {proc_lib, _, _}}, {backtrace, Text}] ->
            %% A keeper that is just looking at its mailbox has an empty frame on top.
            Stack = lists:last(binary:split(Text, <<"y(0)">>)),
            [Frame | _] = binary:split(Stack, <<"Return addr">>),
            [Pid || Pid <- Spawned, binary:match(Frame, printed(Pid)) =/= nomatch];
        _ ->
            Spawned
    end;
possible_children(_Keeper, Spawned) ->
    Spawned.

-spec printed(pid()) -> binary().
printed(Pid) -> list_to_binary(pid_to_list(Pid)).
