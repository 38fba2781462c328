%% Certificates and the files that name them, as a BEAM's -ssl_dist_optfile and `ringnode --tls'
%% read them.
-module(certificates).

-export([authority/1, issue/4, options/2, options/3, own/1]).

-include_lib("public_key/include/public_key.hrl").

-define(KEY, [{key, {namedCurve, secp256r1}}, {digest, sha256}]).

-type authority() :: public_key:test_root_cert().

-spec authority(string()) -> authority().
authority(Name) ->
    public_key:pkix_test_root_cert(Name, ?KEY).

%% Writes cert.pem and key.pem into Dir, and as ca.pem the authority that their owner trusts.
-spec issue(authority(), Trusted :: authority(), file:filename(), good | expired | other_host) ->
          ok.
issue(Authority, #{cert := Trusted}, Dir, Kind) ->
    Config = public_key:pkix_test_data(#{root => Authority, peer => ?KEY ++ peer(Kind)}),
    {KeyType, Key} = proplists:get_value(key, Config),
    ok = filelib:ensure_path(Dir),
    write(Dir, "key.pem", KeyType, [Key]),
    write(Dir, "cert.pem", 'Certificate', [proplists:get_value(cert, Config)]),
    write(Dir, "ca.pem", 'Certificate', [Trusted]).

%% OTP 25 looks for an address among the DNS names, OTP 27 among the addresses.
peer(good) -> [names([{dNSName, "127.0.0.1"}, {iPAddress, <<127, 0, 0, 1>>}])];
peer(expired) -> [{validity, {{2020, 1, 1}, {2020, 2, 1}}} | peer(good)];
peer(other_host) -> [names([{dNSName, "other.example"}])].

names(Names) ->
    {extensions, [#'Extension'{extnID = ?'id-ce-subjectAltName', critical = false,
                               extnValue = Names}]}.

write(Dir, Name, Type, Ders) ->
    Entries = [{Type, Der, not_encrypted} || Der <- Ders],
    ok = file:write_file(filename:join(Dir, Name), public_key:pem_encode(Entries)).

%% The file of options for the certificates in Dir: both sides verify each other.
-spec options(file:filename(), More :: [{atom(), term()}]) -> file:filename().
options(Dir, More) ->
    options(Dir, own(Dir), More).

%% The same with another certificate where it connects, or none: [].
-spec options(file:filename(), Client :: [{atom(), term()}], More :: [{atom(), term()}]) ->
          file:filename().
options(Dir, Client, More) ->
    Both = [{cacertfile, filename:join(Dir, "ca.pem")}, {verify, verify_peer} | More],
    Options = [{server, own(Dir) ++ [{fail_if_no_peer_cert, true} | Both]},
               {client, Client ++ Both}],
    File = filename:join(Dir, lists:concat(["options", erlang:phash2(Options)])),
    ok = file:write_file(File, io_lib:format("~p.~n", [Options])),
    File.

%% The certificate in Dir.
-spec own(file:filename()) -> [{atom(), term()}].
own(Dir) ->
    [{certfile, filename:join(Dir, "cert.pem")}, {keyfile, filename:join(Dir, "key.pem")}].
