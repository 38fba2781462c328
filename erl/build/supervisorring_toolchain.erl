%% The compiler and its flags for a library of workers. Ours come first, so that those of the
%% environment and of the project can override them.
-module(supervisorring_toolchain).

-export([new/1, folder/1, compile_command/1, c_command/1, link_command/2]).
-export([output_flags/1, prerequisites/1]).
-export([linked_files/1, stamp/1, has_sanitizer/1, sanitizer_runtime/1, fail/1, checked/2]).

-record(tools, {compiler :: [binary(), ...],
                package :: binary(),
                cache :: binary(),
                purpose :: supervisorring_compiler:purpose(),
                cxxflags :: [binary()],
                cflags :: [binary()],
                ldflags :: [binary()]}).
-opaque t() :: #tools{}.
-export_type([t/0]).

-define(FLAGS, ["-g", "-fPIC", "-fvisibility=hidden", "-pthread", "-iquote", "c_src"]).
%% A sanitizer, and the name of its runtime in g++ and in clang. The first two include the last.
-define(RUNTIMES, [{<<"address">>, "asan", "asan"}, {<<"thread">>, "tsan", "tsan"},
                   {<<"undefined">>, "ubsan", "ubsan_standalone"}]).

-spec new(supervisorring_compiler:project()) -> t().
new(#{package := Package, options := Options, cache := Cache, purpose := Purpose}) ->
    Own = try lists:flatmap(fun option/1, Options)
          catch error:_ ->
              fail(["the project's entry supervisorring takes cxxflags, cflags, ldflags and ",
                    "sources, each a string or a list of strings, and is ",
                    io_lib:format("~0p", [Options])])
          end,
    CxxFlags = variable("CXXFLAGS") ++ proplists:append_values(cxxflags, Own),
    #tools{compiler = compiler("CXX"), package = Package, cache = Cache, purpose = Purpose,
           cxxflags = variable("CPPFLAGS") ++ CxxFlags,
           cflags = variable("CPPFLAGS") ++ shared_with_c(CxxFlags) ++ variable("CFLAGS")
               ++ proplists:append_values(cflags, Own),
           ldflags = variable("LDFLAGS") ++ proplists:append_values(ldflags, Own)}.

%% Returns the folder of the object files. Environments that share a cache may have other flags.
-spec folder(t()) -> binary().
folder(#tools{cache = Cache} = Tools) ->
    Hash = erlang:phash2({compile_command(Tools), c_command(Tools)}),
    filename:join(Cache, integer_to_list(Hash, 36)).

%% An installed Boost goes before the package's few headers, since a worker may use more of it. A
%% checkout has version.h in its build folder.
-spec compile_command(t()) -> supervisorring_command:t().
compile_command(#tools{compiler = Compiler, package = Package, cxxflags = Flags} = Tools) ->
    Last = [<<Package/binary, "/prebuilt/include">>,
            <<Package/binary, "/_build/release/cnode/include">>
            | ["/opt/homebrew/include" || is_macos()]],
    Level = case Tools#tools.purpose of development -> "-O0"; production -> "-O2" end,
    Compiler ++ ["-std=c++23", Level | ?FLAGS] ++ ["-I", <<Package/binary, "/cnode/include">>]
        ++ searched_last(Last) ++ Flags.

%% Without CC, the C++ compiler also takes the C files, so that a cross build has one target. They
%% are mostly libraries that nobody edits, so development optimizes them too.
-spec c_command(t()) -> supervisorring_command:t().
c_command(#tools{compiler = Compiler, cflags = Flags}) ->
    Own = ["-O2" | ?FLAGS] ++ searched_last([]) ++ Flags,
    case variable("CC") of
        [] -> Compiler ++ ["-x", "c" | Own];
        _ -> compiler("CC") ++ Own
    end.

-spec searched_last(Folders :: [file:filename_all()]) -> [file:filename_all()].
searched_last(Folders) ->
    lists:append([["-idirafter", Folder] || Folder <- Folders ++ erl_interface("include")]).

%% Debian has these files in a package of their own. Mix may take the application off the code path.
-spec erl_interface(File :: string()) -> [file:filename()].
erl_interface(File) ->
    Found = filelib:wildcard("erl_interface-*/" ++ File, code:lib_dir()),
    [filename:join(code:lib_dir(), lists:max(Found)) || Found =/= []].

%% The compiler then also writes what prerequisites/1 reads.
-spec output_flags(Output :: binary()) -> [file:filename_all()].
output_flags(Output) -> ["-MD", "-MT", "object", "-MF", <<Output/binary, ".d">>, "-o", Output].

%% Returns the files from which the compiler has made this one. They are in a rule for make, in
%% which a backslash protects a blank or a # in a name.
-spec prerequisites(Output :: binary()) -> [binary()].
prerequisites(Output) ->
    {ok, Text} = file:read_file(<<Output/binary, ".d">>),
    [_Target | Names] = re:split(Text, "(?:\\\\\n|(?<!\\\\)[ \n])+", [trim]),
    [re:replace(Name, "\\\\(?=[ #])|\\$(?=\\$)", "", [global, {return, binary}]) || Name <- Names].

%% Flags such as -fopenmp and -flto are also needed here. The symbols of ringnode stay undefined,
%% and those of static libraries private. The linker takes nothing from libei.a unless it is used.
-spec link_command(t(), Objects :: [binary()]) -> supervisorring_command:t().
link_command(#tools{compiler = Compiler, cxxflags = CxxFlags, ldflags = LdFlags}, Objects) ->
    Symbols = case is_macos() of
                  true -> "-Wl,-undefined,dynamic_lookup";
                  false -> "-Wl,--exclude-libs,ALL"
              end,
    Compiler ++ ["-shared", "-pthread", Symbols] ++ CxxFlags ++ Objects ++ LdFlags
        ++ erl_interface("lib/libei.a").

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
has_sanitizer(Tools) -> sanitizers(Tools) =/= [].

%% Returns the library that ringnode has to preload for a sanitizer, or nothing. clang also finds
%% those of g++, so its own come first.
-spec sanitizer_runtime(t()) -> binary().
sanitizer_runtime(#tools{compiler = Compiler} = Tools) ->
    [Cpu | _] = string:split(erlang:system_info(system_architecture), "-"),
    Files = [File || {Kind, Gcc, Clang} <- ?RUNTIMES, lists:member(Kind, sanitizers(Tools)),
                     Name <- [["clang_rt.", Clang], ["clang_rt.", Clang, "-", Cpu], Gcc],
                     File <- compiler_file(Compiler, ["lib", Name, ".so"])],
    hd(Files ++ [<<>>]).

-spec sanitizers(t()) -> [binary()].
sanitizers(#tools{cxxflags = Flags}) ->
    [Kind || <<"-fsanitize=", Kinds/binary>> <- Flags, Kind <- string:split(Kinds, ",", all)].

%% The compiler prints the bare name of a file that it does not have.
-spec compiler_file(supervisorring_command:t(), Name :: iodata()) -> [binary()].
compiler_file(Compiler, Name) ->
    Flag = iolist_to_binary(["-print-file-name=", Name]),
    {_Status, Output} = supervisorring_command:run(Compiler ++ [Flag]),
    [File || File <- [string:chomp(Output)], filelib:is_regular(File)].

%% Ends the build. supervisorring_build:attempt/1 returns the reason.
-spec fail(Why :: iodata()) -> no_return().
fail(Why) -> throw({build_failed, Why}).

-spec checked(ok | {error, file:posix() | badarg | terminated | system_limit}, binary()) -> ok.
checked(ok, _File) -> ok;
checked({error, Reason}, File) -> fail(["cannot write ", File, ": ", file:format_error(Reason)]).

%% CXX may have more than a name, as in "ccache g++".
-spec compiler(Variable :: string()) -> [binary(), ...].
compiler(Variable) ->
    {Names, Rest, Missing} =
        case variable(Variable) of
            [] -> {[<<"c++">>, <<"g++">>, <<"clang++">>], [], "install g++ or clang, or set CXX"};
            [First | More] -> {[First], More, [Variable, " names ", First, ", which is not there"]}
        end,
    case lists:filtermap(fun supervisorring_command:find/1, Names) of
        [Path | _] -> [Path | Rest];
        [] -> fail(["c_src needs a C++23 compiler: ", Missing])
    end.

-spec option({atom(), term()}) -> [{atom(), [binary()]}].
option({sources, _ReadElsewhere}) ->
    [];
option({Key, Value}) when Key =:= cxxflags; Key =:= cflags; Key =:= ldflags ->
    [{Key, flags(Value)}].

%% Both languages must read a header in the same way, and a sanitizer should check both.
-spec shared_with_c(CxxFlags :: [binary()]) -> [binary()].
shared_with_c([]) ->
    [];
shared_with_c([Flag | Rest]) ->
    case re:run(Flag, "^-(?:[IDU]|isystem|iquote|f(?:no-)?sanitize)(.?)", [{capture, [1], list}]) of
        {match, [""]} when Rest =/= [] -> [Flag, hd(Rest) | shared_with_c(tl(Rest))];
        {match, _} -> [Flag | shared_with_c(Rest)];
        nomatch -> shared_with_c(Rest)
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
