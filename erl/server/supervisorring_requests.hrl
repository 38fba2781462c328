%% The requests that a server on demand gets from other processes and nodes.
%% docs/internals/protocol.md has their formats, so the fields must keep their order.

%% A call with an id. The fields have no types, since any node may have sent them.
-record('$request', {key,
                     expires,
                     keep, % The reply is remembered until then.
                     mode, % This is MustSave, or the keys that the caller acknowledges.
                     request}).

%% The request of such a call by which the dispatcher changes a message table.
-record('$messages', {guard, operations, job}).

%% Tells whether a call is for the message table. The dispatcher's listing has the same tag.
-define(IS_FOR_MESSAGE_TABLE(Call), (element(1, Call#'$request'.request) =:= '$messages')).
