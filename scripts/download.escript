#!/usr/bin/env escript
%% Downloads ADDRESS into FILE, or prints why it cannot. Mix and rebar3 bring httpc along, and slim
%% images have no curl. The caller compares checksums, so no certificate is needed.
main([Address, File]) ->
    [{ok, _} = application:ensure_all_started(App) || App <- [inets, ssl]],
    Options = [{ssl, [{verify, verify_none}]}, {connect_timeout, 30000}],
    case httpc:request(get, {Address, []}, Options, [{stream, File}]) of
        {ok, saved_to_file} -> ok;
        {ok, {{_, Status, Reason}, _, _}} -> fail("answers ~b ~ts", [Status, Reason]);
        {error, Reason} -> fail("cannot be downloaded: ~0tP", [Reason, 12])
    end.

fail(Format, Arguments) ->
    io:format(Format, Arguments),
    halt(1).
