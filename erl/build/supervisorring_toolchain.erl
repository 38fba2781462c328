%% The compiler and its flags for a library of workers. Ours come first, so that those of the
%% environment and of the project can override them.
-module(supervisorring_toolchain).

-export([new/2, compile_command/1, link_command/2, linked_files/1, stamp/1, has_sanitizer/1]).
-export([fail/1, checked/2]).

-record(tools, {compiler :: [binary(), ...],
                package :: binary(),
                cxxflags :: [binary()],
                ldflags :: [binary()]}).
-opaque t() :: #tools{}.
-export_type([t/0]).

-spec new(Package :: binary(), Options :: term()) -> t().
new(Package, Options) ->
    Own = try
              Flags = [{Key, flags(Value)} || {Key, Value} <- Options,
                                              Key =:= cxxflags orelse Key =:= ldflags],
              true = length(Flags) =:= length(Options),
              Flags
          catch error:_ ->
              fail(["the project's entry supervisorring takes cxxflags and ldflags, each a string ",
                    "or a list of strings, and is ", io_lib:format("~0p", [Options])])
          end,
    #tools{compiler = compiler(), package = Package,
           cxxflags = variable("CPPFLAGS") ++ variable("CXXFLAGS")
               ++ proplists:append_values(cxxflags, Own),
           ldflags = variable("LDFLAGS") ++ proplists:append_values(ldflags, Own)}.

%% An installed Boost goes before the package's few headers, since a worker may use more of it. A
%% checkout has version.h in its build folder.
-spec compile_command(t()) -> supervisorring_command:t().
compile_command(#tools{compiler = Compiler, package = Package, cxxflags = Flags}) ->
    Last = [<<Package/binary, "/prebuilt/include">>,
            <<Package/binary, "/_build/release/cnode/include">>
            | ["/opt/homebrew/include" || is_macos()]],
    Compiler ++ ["-std=c++20", "-O2", "-g", "-fPIC", "-fvisibility=hidden", "-pthread",
                 "-iquote", "c_src", "-I", <<Package/binary, "/cnode/include">>]
        ++ lists:append([["-idirafter", Folder] || Folder <- Last]) ++ Flags.

%% Flags such as -fopenmp and -flto are also needed here. The symbols of ringnode stay undefined,
%% and those of static libraries private.
-spec link_command(t(), Objects :: [binary()]) -> supervisorring_command:t().
link_command(#tools{compiler = Compiler, cxxflags = CxxFlags, ldflags = LdFlags}, Objects) ->
    Symbols = case is_macos() of
                  true -> "-Wl,-undefined,dynamic_lookup";
                  false -> "-Wl,--exclude-libs,ALL"
              end,
    Compiler ++ ["-shared", "-pthread", Symbols] ++ CxxFlags ++ Objects ++ LdFlags.

%% Returns the project's own files that the link may read.
-spec linked_files(t()) -> [binary()].
linked_files(#tools{ldflags = Flags}) ->
    Archives = [<<Folder/binary, "/lib", Name/binary, ".a">>
                || <<"-L", Folder/binary>> <- Flags, <<"-l", Name/binary>> <- Flags],
    lists:filter(fun filelib:is_regular/1, Flags ++ Archives).

%% It changes when the compiler is upgraded. A container's files get new inodes all the time.
-spec stamp(t()) -> [{Size :: integer(), ModifiedAt :: integer()}].
stamp(#tools{compiler = Compiler}) ->
    [{Size, Time} || {_Inode, Size, Time} <- supervisorring_workers:stamps(Compiler)].

-spec has_sanitizer(t()) -> boolean().
has_sanitizer(#tools{cxxflags = Flags}) -> [Kind || <<"-fsanitize=", Kind/binary>> <- Flags] =/= [].

%% Ends the build. supervisorring_compiler returns the reason.
-spec fail(Why :: iodata()) -> no_return().
fail(Why) -> throw({build_failed, Why}).

-spec checked(ok | {error, file:posix() | badarg | terminated | system_limit}, binary()) -> ok.
checked(ok, _File) -> ok;
checked({error, Reason}, File) -> fail(["cannot write ", File, ": ", file:format_error(Reason)]).

%% CXX may have more than a name, as in "ccache g++".
-spec compiler() -> [binary(), ...].
compiler() ->
    {Names, Rest, Missing} =
        case variable("CXX") of
            [] -> {[<<"c++">>, <<"g++">>, <<"clang++">>], [], "install g++ or clang, or set CXX"};
            [First | More] -> {[First], More, ["CXX names ", First, ", which is not there"]}
        end,
    case lists:filtermap(fun supervisorring_command:find/1, Names) of
        [Path | _] -> [Path | Rest];
        [] -> fail(["c_src needs a C++20 compiler: ", Missing])
    end.

-spec variable(string()) -> [binary()].
variable(Name) -> words(supervisorring_command:bytes(os:getenv(Name, ""))).

%% A single string may have many flags, as pkg-config prints them. In a list, each is one argument.
-spec flags(unicode:chardata() | [unicode:chardata()]) -> [binary()].
flags(Value) when is_binary(Value); is_integer(hd(Value)) ->
    words(utf8(Value));
flags(Values) ->
    lists:map(fun utf8/1, Values).

-spec utf8(unicode:chardata()) -> binary().
utf8(Flag) ->
    case unicode:characters_to_binary(Flag) of
        Bytes when is_binary(Bytes) -> Bytes;
        _ -> fail(io_lib:format("the flag ~w is not valid UTF-8", [Flag]))
    end.

%% As in a shell, quotes and a backslash protect blanks.
-spec words(binary()) -> [binary()].
words(Text) ->
    Protected = "\"([^\"]*)\"|'([^']*)'|\\\\(.)",
    case re:run(Text, ["(?:", Protected, "|[^ \t\r\n])+"], [global, {capture, first, binary}]) of
        {match, Words} ->
            [re:replace(Word, Protected, "\\1\\2\\3", [global, {return, binary}]) || Word <- Words];
        nomatch ->
            []
    end.

-spec is_macos() -> boolean().
is_macos() -> os:type() =:= {unix, darwin}.
