%% A server whose state is one binary. document_worker.cpp has the same state and requests.
-module(document_server).
-behaviour(supervisorring_server).

-export([edited/2, init/1, handle_call/3]).

-type edit() :: {At :: non_neg_integer(), Removed :: non_neg_integer(), Inserted :: binary()}.

-spec edited(binary(), [edit()]) -> binary().
edited(Text, []) ->
    Text;
edited(Text, [{At, Removed, Inserted} | Edits]) ->
    <<Front:At/binary, _:Removed/binary, Back/binary>> = Text,
    edited(iolist_to_binary([Front, Inserted, Back]), Edits).

-spec init(term()) -> {ok, binary()}.
init(_Id) -> {ok, <<>>}.

-spec handle_call(get | {edit, [edit()]}, gen_server:from(), binary()) ->
          {reply, ok | binary(), binary()}.
handle_call(get, _From, Text) -> {reply, Text, Text};
handle_call({edit, Edits}, _From, Text) -> {reply, ok, edited(Text, Edits)}.
