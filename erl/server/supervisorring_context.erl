%% What the running callback of a server on demand is for, and what it has asked for so far. It is
%% in the handler's process dictionary, for the functions that a callback calls.
-module(supervisorring_context).

-include("../supervisorring.hrl").

-export([open/2, open_call/3, note_inherited_meta/0, returned/1, take_events/0]).
-export([inner_call/2, keyed_call/1, inner_reply/1, blocked/0, require_saved/1, ask_front/2]).
-export([delete_if_own/1, passivate_if_own/1, post/1, after_save/1]).

-type child() :: supervisorring:child_name().
-type request() :: none | {supervisorring_requests:key(), Keep :: supervisorring_requests:time()}.

-record(context, {child :: child(),
                  request = none :: request(),
                  blocked = [] :: [child()], % the servers that wait for the request
                  calls = #{} :: #{child() => pos_integer()},
                  deletes = false :: boolean(),
                  %% An activation and its continuations collect theirs, the newest first.
                  posts = staged :: staged | refused | [supervisorring_message_table:post()],
                  %% The meta that an activation has of its request, and not from its own code.
                  inherited = none :: supervisorring_meta:meta(),
                  effects = [] :: [supervisorring_effects:effect()]}).

%% For the handler

%% No write follows the code that runs as `unsaved', such as terminate/2.
-spec open(child(), activation | message | deletion | unsaved) -> ok.
open(Child, activation) ->
    set(#context{child = Child, posts = [], inherited = supervisorring_meta:own()});
open(Child, message) -> set(#context{child = Child});
open(Child, deletion) -> set(#context{child = Child, deletes = true});
open(Child, unsaved) -> set(#context{child = Child, posts = refused}).

-spec open_call(child(), request(), Blocked :: [child()]) -> ok.
open_call(Child, Request, Blocked) ->
    set(#context{child = Child, request = Request, blocked = Blocked}).

%% The user's code is about to run with the present meta.
-spec note_inherited_meta() -> ok.
note_inherited_meta() ->
    case get(?HANDLER_KEY) of
        #context{posts = Posts} = Context when is_list(Posts) ->
            set(Context#context{inherited = supervisorring_meta:own()});
        #context{} ->
            ok
    end.

%% A continuation after the reply is no part of the call.
-spec returned(Replies :: [term()]) -> deleted | kept.
returned(Replies) ->
    case get(?HANDLER_KEY) of
        #context{deletes = true} -> deleted;
        #context{} when Replies =:= [] -> kept;
        #context{} = Context -> set(Context#context{request = none, blocked = []}), kept
    end.

%% Returns what the server has to know before the step.
-spec take_events() -> [supervisorring_handler:event()].
take_events() ->
    case get(?HANDLER_KEY) of
        #context{posts = [_ | _] = Posts} = Context ->
            set(Context#context{posts = []}),
            [{activation_posts, lists:reverse(Posts)} | take_events()];
        #context{effects = [_ | _] = Effects} = Context ->
            set(Context#context{effects = []}),
            [{effects, lists:reverse(Effects)}];
        #context{} ->
            []
    end.

%% For any process, which may be running a callback

%% Returns the id of a call to that server, which is the same if the callback is repeated, and until
%% when that can happen. The server hears of it first, since a link may kill this process.
-spec inner_call(child(), Expires :: supervisorring_requests:time()) -> request().
inner_call(Target, Expires) ->
    case get(?HANDLER_KEY) of
        undefined ->
            none;
        #context{child = Child, request = none} ->
            {{'$inner', make_ref(), Child, 0}, 0};
        #context{child = Child, request = {Outer, Keep}, calls = Calls} = Context ->
            Number = maps:get(Target, Calls, 0),
            set(Context#context{calls = Calls#{Target => Number + 1}}),
            report({inner_call, Expires}),
            {{'$inner', Outer, Child, Number}, Keep}
    end.

%% A call with an idempotency key needs no id, but is an inner call all the same.
-spec keyed_call(Expires :: supervisorring_requests:time()) -> ok.
keyed_call(Expires) ->
    case get(?HANDLER_KEY) of
        #context{request = {_, _}} -> report({inner_call, Expires});
        _ -> ok
    end.

%% REQUIRES: inner_call/2 has returned its key.
-spec inner_reply(supervisorring_inner_replies:receipt()) -> ok.
inner_reply(Receipt) -> report({inner_reply, Receipt}).

%% Returns the servers that would wait for a call of this process, the outermost first.
-spec blocked() -> [child()].
blocked() ->
    case get(?HANDLER_KEY) of
        undefined -> [];
        #context{child = Child, blocked = Blocked} -> Blocked ++ [Child]
    end.

%% If that is the server whose callback runs, it is deleted when the callback returns.
-spec delete_if_own(child()) -> boolean().
delete_if_own(Child) ->
    case get(?HANDLER_KEY) of
        #context{child = Child} = Context -> set(Context#context{deletes = true}), true;
        _ -> false
    end.

%% Its supervisor would kill the callback, whose caller would then repeat it.
-spec passivate_if_own(child()) -> boolean().
passivate_if_own(Child) ->
    case get(?HANDLER_KEY) of
        #context{child = Child} -> gen_server:cast(server(), '$passivate'), true;
        _ -> false
    end.

%% Has the server stage it, to be saved with the step of the callback that runs.
-spec post(supervisorring_message_table:post()) -> ok | full | no_handler.
post(Post) ->
    case get(?HANDLER_KEY) of
        #context{posts = Posts} = Context when is_list(Posts), element(1, Post) =/= postpone ->
            set(Context#context{posts = [of_activation(Post, Context) | Posts]});
        #context{posts = staged} ->
            ask_front(post, Post);
        _ ->
            no_handler
    end.

%% Every activation sets such a timer again. With each request's meta, that would cost a write, and
%% the timer would go on firing in the trace of whoever happened to come first.
of_activation({schedule, Name, Message, First, Every, Notes} = Post, #context{inherited = Meta}) ->
    case supervisorring_meta:in_notes(Notes) of
        Meta -> {schedule, Name, Message, First, Every, maps:remove(meta, Notes)};
        _ -> Post
    end;
of_activation(Post, _Context) ->
    Post.

-spec after_save(fun(() -> term())) -> ok.
after_save(Fun) when is_function(Fun, 0) ->
    require_saved(after_save),
    #context{effects = Effects} = Context = get(?HANDLER_KEY),
    Effect = {Fun, supervisorring_callers:own(), supervisorring_meta:own(),
              logger:get_process_metadata()},
    set(Context#context{effects = [Effect | Effects]});
after_save(Other) ->
    error({supervisorring, {bad_function, Other}, {expected, <<"a function without arguments">>}}).

%% Raises an error for that function unless the caller runs a callback whose step can be saved.
-spec require_saved(Function :: atom()) -> ok.
require_saved(Function) ->
    case get(?HANDLER_KEY) of
        #context{posts = Posts} when Posts =/= refused ->
            ok;
        _ ->
            error({supervisorring, {not_in_a_handler, Function},
                   {expected, <<"a callback of a server on demand, other than terminate/2">>}})
    end.

%% REQUIRES: the caller runs such a callback.
-spec ask_front(post | view_rows | store_failed, Argument :: term()) -> Answer :: term().
ask_front(Tag, Argument) ->
    Alias = monitor(process, server(), [{alias, reply_demonitor}]),
    report({Tag, Alias, Argument}),
    receive
        {Alias, Answer} -> Answer;
        {'DOWN', Alias, _, _, Reason} -> exit(Reason)
    end.

set(Context) ->
    put(?HANDLER_KEY, Context),
    ok.

report(Event) ->
    server() ! {supervisorring_handler, self(), Event},
    ok.

server() ->
    {parent, Server} = process_info(self(), parent),
    Server.
