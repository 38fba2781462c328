%% The other members of a GenServerring that are up: what each has said, and what it has been told.
%%
%% Messages are those of docs/internals/protocol.md, "GenServerring". A member that runs the
%% original is told the whole state each time. One of ours is known by the pid in what it says, and
%% is told what has changed since the last time.
%%
%% If each of them told all others, each change would go along with those of everybody who has heard
%% of it. So all tell one, the relay, and that one tells all: it is the first of ours that is up.
-module(supervisorring_peers).

-export([new/1, up/1, relay/2, keep/2, ended/2, status/4]).
-export([due/3, asked/2, tell/3, greet/4, has_of_this/3, heard_of/2]).
-export([said/4, has/2, has_heard/3, states/2, merged/3, patched/4]).

-export_type([t/0, said/0]).

%% `now': what this member last had to tell.
-type t() :: #{name := atom(), now := said(), up := #{node() => peer()}}.
%% `got': the last state that came from it. `told': the last that went to it. `is_new': it has said
%% nothing yet, or that has not been answered. `asked_ms': when it was told changes, if it has said
%% nothing since.
-type peer() :: #{monitor := supervisorring_remote:monitor(),
                  pid := pid() | undefined, is_new := boolean(),
                  got := said(), told := said(), heard_ms := integer() | never,
                  asked_ms := integer() | none}.
-type said() :: {Number :: non_neg_integer(), state()}.
%% A State of the protocol without the key `supervisorring'. Of one that comes in parts some keys
%% are missing at first.
-type state() :: #{node_set => _, forced_down => _, payload => _, from_node => [node()]}.

-define(NOTHING, {0, #{}}).

%% Whole states go in parts of about so many bytes, so that other messages can go in between.
-define(PART_BYTES, 65536).
%% From the number of a state to that of the next one. Between them are those of its parts.
-define(STEP, 1000000).

%% A relay that says nothing for so long is passed over.
-define(SILENT_MS, 2000).

%% Nobody is up. Name is that of the ring's processes.
-spec new(atom()) -> t().
new(Name) ->
    #{name => Name, now => ?NOTHING, up => #{}}.

-spec up(t()) -> [node()].
up(#{up := Up}) ->
    lists:sort(maps:keys(Up)).

%% The first of ours among these nodes, of which this one is one.
-spec relay([node()], t()) -> node().
relay(Nodes, #{up := Up}) ->
    Now = now_ms(),
    Able = [Node || Node <- Nodes, Node < node(),
                    #{Node := #{pid := Pid, asked_ms := Asked}} <- [Up], Pid =/= undefined,
                    Asked =:= none orelse Now - Asked < ?SILENT_MS],
    lists:min([node() | Able]).

%% From now on these nodes count as up, each until its process has ended or proves not to be there.
-spec keep([node()], t()) -> t().
keep(Nodes, #{name := Name, up := Up} = Peers) ->
    Gone = maps:values(maps:without(Nodes, Up)),
    _ = [supervisorring_remote:demonitor(Monitor) || #{monitor := Monitor} <- Gone],
    Peers#{up := maps:from_list([{Node, case Up of
                                            #{Node := Peer} -> Peer;
                                            #{} -> peer(Name, Node)
                                        end} || Node <- Nodes])}.

peer(Name, Node) ->
    #{monitor => supervisorring_remote:monitor({Name, Node}, 'DOWN'),
      pid => undefined, is_new => true,
      got => ?NOTHING, told => ?NOTHING, heard_ms => never, asked_ms => none}.

%% By the reference of a `DOWN' message.
-spec ended(supervisorring_remote:monitor(), t()) -> {ok, t()} | unknown.
ended(Monitor, #{up := Up} = Peers) ->
    case [Node || {Node, #{monitor := Of}} <- maps:to_list(Up), Of =:= Monitor] of
        [Node] -> {ok, Peers#{up := maps:remove(Node, Up)}};
        [] -> unknown
    end.

%% Of a member. `behind': how many changes of the payload it is not known to have. What it was told
%% has reached it: it would have asked again, or be down. So has what the relay tells all. `heard':
%% seconds ago.
-spec status(node(), Relay :: node(), supervisorring_shared:payload(), t()) ->
          #{up := boolean(), behind := non_neg_integer(), heard := non_neg_integer() | never}.
status(Node, Relay, Payload, #{up := Up}) ->
    Peer = maps:get(Node, Up, #{got => ?NOTHING, told => ?NOTHING, heard_ms => never}),
    #{got := {_, Got}, told := {_, Told}, heard_ms := Heard} = Peer,
    ToldAll = [State || #{Relay := #{got := {_, State}}} <- [Up], is_map_key(Node, Up)],
    Known = [maps:get(payload, State, nil) || State <- [Got, Told | ToldAll]],
    #{up => is_map_key(Node, Up),
      behind => missing(Payload, Known),
      heard => case Heard of
                   never -> never;
                   _ -> (now_ms() - Heard) div 1000
               end}.

missing(#{vclock := Clock}, Known) ->
    Seen = lists:foldl(fun supervisorring_clock:join/2, [], [Of || #{vclock := Of} <- Known]),
    lists:sum([max(0, Count - supervisorring_clock:count(Actor, Seen)) || {Actor, Count} <- Clock]);
missing(Payload, Known) ->
    case lists:member(Payload, Known) of
        true -> 0;
        false -> 1
    end.

%% ---- what is said to them -----------------------------------------------------------------------

%% Which of these nodes have to be told what is shared now: the relay, or by the relay all of ours.
%% That includes who has told it: so that one knows that it was heard.
-spec due([node()], supervisorring_shared:t(), t()) -> [node()].
due(Nodes, Shared, #{up := Up} = Peers) ->
    case relay(Nodes, Peers) of
        Relay when Relay =:= node() ->
            State = state(node(), Shared),
            [Node || Node <- Nodes, #{Node := #{pid := Pid, told := {_, Told}}} <- [Up],
                     Pid =/= undefined, Told =/= State];
        Relay ->
            #{Relay := #{got := {_, Got}, told := {_, Told}}} = Up,
            [Relay || Got =/= state(Relay, Shared), Told =/= state(node(), Shared)]
    end.

%% These were told changes, and a relay will answer.
-spec asked([node()], t()) -> t().
asked(Nodes, Peers) ->
    Now = now_ms(),
    Ask = fun(#{asked_ms := none} = Peer) -> Peer#{asked_ms := Now};
             (Peer) -> Peer
          end,
    lists:foldl(fun(Node, Acc) -> update(Node, Ask, Acc) end, Peers, Nodes).

%% Once a second. A member that the relay tells everything hears only how much that was.
-spec greet(node(), Relay :: node(), supervisorring_shared:t(), t()) -> t().
greet(Node, Relay, Shared, #{name := Name, up := Up} = Peers) ->
    case Up of
        #{Node := #{pid := Pid}, Relay := #{pid := Of, got := {N, _}}}
          when Pid =/= undefined, Node =/= Relay ->
            ok = supervisorring_remote:cast({Name, Node}, {has, self(), Of, N}),
            Peers;
        #{} ->
            tell([Node], Shared, Peers)
    end.

%% Tells these nodes what is shared now. They need not be up.
-spec tell([node()], supervisorring_shared:t(), t()) -> t().
tell(Nodes, Shared, #{now := {Number, Before}} = Peers0) ->
    Now = case state(node(), Shared) of
              Before -> {Number, Before};
              State -> {Number + ?STEP, State}
          end,
    {Peers, _} = lists:foldl(fun(Node, {Peers, Last}) -> tell_one(Node, Now, Last, Peers) end,
                             {Peers0#{now := Now}, none}, Nodes),
    Peers.

state(Node, Shared) -> Shared#{from_node => [Node]}.

%% Last: a state from before and what has changed since. Most have been told the same.
tell_one(Node, {N, State} = Now, Last, #{name := Name, up := Up} = Peers) ->
    case Up of
        #{Node := #{pid := Pid, told := {Base, Told}} = Peer} when Pid =/= undefined ->
            {_, Patch} = Changes = case Last of
                                       {Told, _} -> Last;
                                       _ -> {Told, supervisorring_patch:diff(Told, State)}
                                   end,
            Parts = supervisorring_patch:parts(Patch, ?PART_BYTES),
            ok = send_parts({Name, Node}, Base, N - length(Parts) + 1, Parts),
            {Peers#{up := Up#{Node := Peer#{told := Now}}}, Changes};
        #{} ->
            Whole = State#{supervisorring => {self(), N}},
            ok = supervisorring_remote:cast({Name, Node}, {reconcile, Whole}),
            {update(Node, fun(Peer) -> Peer#{told := Now} end, Peers), Last}
    end.

%% The last part has the number of the state.
send_parts(To, Base, N, [Patch]) ->
    supervisorring_remote:cast(To, {changes, self(), Base, N, all, Patch});
send_parts(To, Base, N, [Patch | Rest]) ->
    ok = supervisorring_remote:cast(To, {changes, self(), Base, N, more, Patch}),
    send_parts(To, N, N + 1, Rest).

%% It has what it was told under that number. Otherwise it is told the whole state next.
-spec has_of_this(node(), N :: non_neg_integer(), t()) -> t().
has_of_this(Node, N, Peers) ->
    update(Node, fun(#{told := {Told, _}} = Peer) when Told =/= N -> Peer#{told := ?NOTHING};
                    (Peer) -> Peer
                 end, Peers).

%% The number of what came from it last.
-spec heard_of(node(), t()) -> non_neg_integer().
heard_of(Node, #{up := Up}) ->
    case Up of
        #{Node := #{got := {N, _}}} -> N;
        #{} -> 0
    end.

%% ---- what they say ------------------------------------------------------------------------------

%% Keeps what a member has said. The pid of one that runs the original is `undefined'.
-spec said(node(), pid() | undefined, {non_neg_integer(), map()}, t()) -> t().
said(Node, Pid, {N, Said}, Peers) ->
    update(Node, fun(Peer) ->
        Got = {N, maps:remove(supervisorring, Said)},
        (life(Pid, Peer))#{got := Got, heard_ms := now_ms(), asked_ms := none}
    end, Peers).

%% A member has what another one has said.
-spec has(node(), t()) -> t().
has(Node, Peers) -> update(Node, fun(Peer) -> Peer#{heard_ms := now_ms()} end, Peers).

%% Whether this member has heard that much of a process.
-spec has_heard(pid(), N :: non_neg_integer(), t()) -> boolean().
has_heard(Pid, _N, _Peers) when Pid =:= self() -> true;
has_heard(Pid, N, #{up := #{} = Up}) ->
    case Up of
        #{node(Pid) := #{pid := Pid, got := {Got, _}}} -> Got >= N;
        #{} -> false
    end.

%% A process that started anew has been told nothing.
life(Pid, #{pid := Pid} = Peer) -> Peer;
life(Pid, #{pid := undefined} = Peer) -> Peer#{pid := Pid, is_new := true};
life(Pid, Peer) -> Peer#{pid := Pid, is_new := true, told := ?NOTHING}.

%% What these have said last; nothing of those that are not up any more.
-spec states([node()], t()) -> [{node(), state()}].
states(Nodes, #{up := Up}) ->
    [{Node, State} || Node <- Nodes, #{Node := #{got := {_, State}}} <- [Up]].

%% What a member has said is merged into what is shared now. Where both are the same they are kept
%% once. Answers whether the member is new, and should be told at once.
-spec merged(node(), supervisorring_shared:t(), t()) -> {boolean(), t()}.
merged(Node, Shared, #{up := Up} = Peers) ->
    Same = state(Node, Shared),
    case Up of
        #{Node := #{got := {N, Same}, is_new := IsNew} = Peer} ->
            {IsNew, Peers#{up := Up#{Node := Peer#{got := {N, Same}, is_new := false}}}};
        #{Node := #{is_new := IsNew} = Peer} ->
            {IsNew, Peers#{up := Up#{Node := Peer#{is_new := false}}}};
        #{} ->
            {true, Peers}
    end.

%% What the process says now, by what has changed since it last said something.
-spec patched(pid(), Base :: non_neg_integer(), supervisorring_patch:t(), t()) ->
          {ok, state()} | unknown.
patched(Pid, Base, Patch, #{up := Up}) ->
    Got = case Up of
              _ when Base =:= 0 -> #{};
              #{node(Pid) := #{pid := Pid, got := {Base, State}}} -> State;
              #{} -> unknown
          end,
    try {ok, #{} = supervisorring_patch:patch(Patch, Got)}
    catch error:_ -> unknown
    end.

%% Nothing is kept of a member that is not up.
update(Node, Change, #{up := Up} = Peers) ->
    case Up of
        #{Node := Peer} -> Peers#{up := Up#{Node := Change(Peer)}};
        #{} -> Peers
    end.

now_ms() -> erlang:monotonic_time(millisecond).
