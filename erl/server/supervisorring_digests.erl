%% Tells whether an idempotency key comes with another request than before.
%% cnode/worker/server/request_digests.h is the same for a C++ server, and gives the format.
-module(supervisorring_digests).

-export([of_request/2, add/3, differs/2]).

-type digest() :: <<_:64>> | none.
-export_type([digest/0]).

-define(ENTRY, '$digests').
-define(MAX_BYTES, (64 * 8)).

-spec of_request(supervisorring_requests:key(), Request :: term()) -> digest().
of_request(Key, Request) ->
    <<(erlang:phash2(Key, 1 bsl 32)):32, (erlang:phash2(Request, 1 bsl 32)):32>>.

-spec add(digest(), Until :: supervisorring_requests:time(), supervisorring_requests:table()) ->
          supervisorring_requests:table().
add(none, _Until, Table) ->
    Table;
add(Digest, Until, Table) ->
    Older = stored(Table),
    Kept = binary:part(Older, 0, min(byte_size(Older), ?MAX_BYTES - 8)),
    supervisorring_requests:add(?ENTRY, Until, {ok, iolist_to_binary([Digest, Kept])}, Table).

-spec differs(digest(), supervisorring_requests:table()) -> boolean().
differs(<<Key:32, Request:32>>, Table) ->
    case [Known || <<Each:32, Known:32>> <= stored(Table), Each =:= Key] of
        [Newest | _] -> Newest =/= Request;
        [] -> false
    end.

stored(Table) ->
    case supervisorring_requests:find(?ENTRY, Table) of
        {ok, Digests} -> Digests;
        none -> <<>>
    end.
