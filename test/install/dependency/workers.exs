# Follows guides/cpp/cpp-workers.md with the package, and then tries the other kinds of project.
# workers.sh starts it, in a folder that has the package as `supervisorring`.
Code.require_file("terminal.exs", __DIR__)
ExUnit.start(timeout: 900_000, seed: 0, trace: true, exclude: Enum.map(System.argv(), &:"#{&1}"))

defmodule WorkersTest do
  use ExUnit.Case
  import Terminal, only: [run: 1, type: 2, edit: 3]

  @home File.cwd!()
  @dependency ~s({:supervisorring, path: "#{@home}/supervisorring"})
  @compilers "compilers: [:supervisorring | Mix.compilers()], deps: deps()"

  setup do
    File.cd!(@home)
  end

  test "a Mix project lives through edits, mistakes, reloads and a moved release" do
    guide = Terminal.blocks("guides/cpp/cpp-workers.md")
    [[_, project], [_, seats], [_, calls], [_, gtest] | _] = guide
    new_project("my_app --sup", @dependency)
    File.cd!("my_app")
    edit("mix.exs", ~r/def project do.*?\n  end/s, project)
    [_, config] = Enum.find(Terminal.blocks("README.md"), &(hd(&1) == "elixir config"))
    write("config/runtime.exs", String.replace(config, "/var/lib/my_app", "../volume"))
    write("c_src/seats.cpp", seats)

    iex = Terminal.open("iex --name dev1@127.0.0.1 -S mix")
    assert type(iex, calls) =~ "bad_request"
    edit_and_reload(iex)
    make_mistakes(iex)
    Port.close(iex)

    supervisor = "children = [{Supervisorring, name: Shows, on_demand: :seats}"
    edit("lib/my_app/application.ex", ~r/children = \[/, supervisor)
    edit("test/my_app_test.exs", ~r/assert .*/, "assert {:ok, 48} = #{show("{:book, 2}")}")
    # The copy saves compiling the dependency again.
    tested = run("cp -a _build/dev _build/test && mix test")
    assert tested =~ ~r/ 0 failures|Result: \d+ passed/
    assert compiled(tested) == []
    # The test includes one source, and needs the fee of another.
    gtest = String.replace(gtest, "integer(48)", "integer(48 + 3)")
    write("test/seats_test.cpp", gtest <> "TEST(Other, Fails) { FAIL(); }")
    edit("c_src/seats.cpp", ~r/\z/, "// The test compiles this, so nothing else has to.\n")
    tested = run("mix supervisorring.test --gtest_filter=Seats.*")
    assert tested =~ "[  PASSED  ] 1 test"
    assert compiled(tested) == []
    assert run("! mix supervisorring.test") =~ "[  FAILED  ] Other.Fails"
    release(Enum.take(guide, -2))

    # The dependency's folder may be read-only.
    assert run("cd '#{@home}' && find supervisorring -newer unpacked") == ""
  end

  defp edit_and_reload(iex) do
    pid = type(iex, "Process.whereis(Shows)")
    write("c_src/more/the fee.h", "constexpr int kFee = 1;")
    write("c_src/more/fee.cc", ~s[#include "the fee.h"\nint fee() { return kFee; }])
    edit("c_src/seats.cpp", ~r/return state.free;/, "int fee(); return state.free + fee();")
    assert recompile(iex) =~ "Reloaded"
    assert type(iex, show(":available")) == "49"
    refute recompile(iex) =~ ~r/Compiling|Reloaded/

    # The header keeps its size and its time.
    %{mtime: time} = File.stat!("c_src/more/the fee.h")
    edit("c_src/more/the fee.h", ~r/1/, "2")
    File.touch!("c_src/more/the fee.h", time)
    assert compiled(recompile(iex)) == ["c_src/more/fee.cc"]
    assert type(iex, show(":available")) == "50"

    # An editor has been quicker.
    edit("c_src/more/the fee.h", ~r/2/, "3")
    run("mix compile")
    assert compiled(recompile(iex)) == []
    assert type(iex, show(":available")) == "51"
    assert type(iex, "Process.whereis(Shows)") == pid
  end

  defp make_mistakes(iex) do
    lost = "namespace supervisorring { class Term; }\nint price(supervisorring::Term*);"

    for {code, said} <- [
          {"int broken = ;", "c_src/bad.cpp:1:14: error"},
          {lost <> "int cost = price(nullptr);", "price(supervisorring::Term*); link the source"},
          {"int crash = (__builtin_trap(), 0);", "crash or hang while they are loaded"},
          {~s[extern "C" void supervisorring_workers_abi() {}], "only one source can have"}
        ] do
      write("c_src/bad.cpp", code)
      assert recompile(iex) =~ said
      assert type(iex, show(":available")) == "51"
    end

    # The file that a restarted port program finds is the old one too.
    type(iex, "killed = :supervisorring_port.program().os_pid")
    type(iex, ~S[:os.cmd(~c"kill -9 #{killed}")])
    replaced = "match?(%{ready: true, os_pid: p} when p != killed, :supervisorring_port.program())"
    type(iex, "Enum.any?(1..3000, fn _ -> Process.sleep(10) && #{replaced} end)")
    assert type(iex, show(":available")) == "51"
    assert run("! mix compile") =~ "only one source"
    File.rm!("c_src/bad.cpp")
    # This reads what the new port program has logged.
    type(iex, ":ok")
    refute recompile(iex) =~ "supervisorring:"
  end

  defp release([[_, start], [_, c_node]]) do
    [build, "cd " <> folder, variables, daemon] = String.split(start, "\n", trim: true)
    run("cp -a _build/dev _build/prod && #{build} && mv #{folder} ../moved && rm -r _build")
    assert File.read!("compile_commands.json") =~ "-O2"
    File.cd!("../moved")
    # The release needs nothing of the compiler's installation.
    assert run("ldd lib/supervisorring-*/priv/ringnode-glibc") =~ ~r{libstdc\S+ => \S+/moved/lib/}
    run("#{variables}\n#{daemon}")
    Terminal.open("#{variables}\n#{c_node}")

    script = """
    :ok = Supervisorring.bootstrap()
    for id <- 1..30, do: 53 = Supervisorring.call(Shows, id, :available, 60_000)
    [_, _] = Enum.uniq(for id <- 1..30, do: node(Supervisorring.whereis(Shows, id)))
    """

    run(
      "#{variables}\ntimeout 120 sh -c 'until bin/my_app rpc \"$0\"; do sleep 1; done' '#{script}'"
    )
  end

  test "an umbrella has the workers of its applications and of a dependency" do
    new_project("shipped", @dependency)
    add_class("shipped", "shipped")
    File.mkdir!("shipped/priv")
    run("mix new 'große Firma' --app company --umbrella")
    File.cd!("große Firma/apps")
    new_project("first", ~s({:shipped, path: "#{@home}/shipped"}))
    add_class("first", "first")
    write("first/priv/workers/other.so", "This is not ours, so no node loads it.")
    new_project("second", @dependency)
    add_class("second", "second")
    File.cd!("..")

    iex = Terminal.open("iex -S mix")
    names = "for name <- [:shipped, :first, :second], do: "
    type(iex, names <> "Supervisorring.start_link(name: name, on_demand: name)")
    values = names <> "Supervisorring.call(name, 1, :value, 60_000)"
    assert type(iex, values) == "[1, 1, 1]"
    # Otherwise Mix copies priv/, and a deleted file stays in the releases.
    assert {:ok, _} = File.read_link("_build/dev/lib/second/priv")

    for value <- [2, 3] do
      write("apps/first/c_src/value.cpp", "int value() { return #{value}; }")
      assert compiled(recompile(iex)) == ["c_src/value.cpp"]
      assert type(iex, values) == "[1, #{value}, 1]"
    end

    Port.close(iex)
    run("mix clean")
    assert Path.wildcard("apps/**/*.{so,json}") == ["apps/first/priv/workers/other.so"]
    assert Path.wildcard("_build/dev/lib/{first,second}/**/*.o", match_dot: true) == []
  end

  @tag :once
  test "flags, libraries and --force cause a build" do
    new_project("flags", @dependency)
    File.cd!("flags")
    add_class(".", "flags")
    write("c_src/.#value.cpp", "An editor has left this.")
    write("c_src/value.cpp", ~s[#include <sqlite3.h>\nint value() { return sqlite3_sleep(0); }])
    assert run("! CXX=missing mix compile") =~ "CXX names missing, which is not there"

    set =
      &edit("mix.exs", ~r/(supervisorring: .*, )?compilers:/, "supervisorring: #{&1}, compilers:")

    set.(~s([flags: "-g"]))
    assert run("! mix compile") =~ "takes cxxflags, cflags, ldflags and sources"

    all = ["c_src/class.cpp", "c_src/value.cpp"]
    set.(~S([ldflags: ["-lsqlite3"]]))
    assert compiled(run("mix compile")) == all
    assert run("ldd _build/dev/lib/flags/priv/workers/flags.so") =~ "libsqlite3"
    assert compiled(run("mix compile")) == []
    assert compiled(run("mix compile --force")) == all
    set.(inspect(ldflags: "-lsqlite3\n", cxxflags: ~s(-O0 -DNAME='"a b"')))
    assert compiled(run("mix compile")) == all
    assert File.read!("compile_commands.json") =~ ~S("-O0", "-DNAME=\u0022a b\u0022", "-c")

    c_files(set)
    erl_interface()
    macro_before_header()
    diagnostics()
    sanitizer()

    File.rm_rf!("c_src")
    set.("[]")
    assert run("mix compile") =~ "warning: there is no C++ source in c_src"
    assert Path.wildcard("_build/dev/lib/flags/priv/workers/*") == []
  end

  defp c_files(set) do
    options = [cxxflags: ~w(-O0 -isystem c_src/vendor)]
    set.(inspect(options))
    write("c_src/nif.c", "#include <erl_nif_is_elsewhere.h>")
    write("c_src/vendor/sum.h", "#define FEE 1")
    write("c_src/vendor/sum.c", "#include <sum.h>\nint sum(int new) { return new + FEE; }")
    write("c_src/value.cpp", ~s[extern "C" int sum(int);\nint value() { return sum(1); }])
    assert run("! mix compile") =~ ~r/nif.c does not compile; .* the option sources/
    set.(inspect([sources: ["c_src/*.cpp", "c_src/gone"]] ++ options))
    assert run("! mix compile") =~ "c_src/gone, which matches no C or C++ source"
    set.(inspect([sources: ["c_src/*.cpp", "c_src/vendor"]] ++ options))
    assert run("MIX_QUIET=1 mix compile") == ""

    File.rm!("c_src/nif.c")
    set.(inspect(options))
    write("c_src/vendor/sum.h", "#define FEE 2")
    assert run(call(:flags)) =~ "value: 3"
  end

  defp erl_interface do
    write("c_src/value.cpp", """
    #include <supervisorring/ei.h>
    using namespace supervisorring;
    int value() { EiBuffer out; ei_x_encode_long(out.get(), 7); return from_ei(*out).to_int64(); }
    """)

    assert run(call(:flags)) =~ "value: 7"
    write("c_src/value.cpp", ~s[extern "C" int sum(int);\nint value() { return sum(1); }])
  end

  # A precompiled header must not come before a directive that the source has first.
  defp macro_before_header do
    write("c_src/early.h", "#ifdef SUPERVISORRING_WORKERS\n#error\n#endif\n")
    write("c_src/more.cpp", ~s[#include "early.h"\n#include <supervisorring/worker.h>\n])
    assert compiled(run("mix compile")) == ["c_src/more.cpp", "c_src/value.cpp"]
    assert Path.wildcard("_build/dev/**/worker.h.gch", match_dot: true) != []
  end

  defp diagnostics do
    compile = ~S"""
    elixir -e 'Mix.start(); Code.require_file("mix.exs")
      {status, all} = Mix.Task.run("compile", ["--return-errors"])
      all = Enum.map(all, &{&1.severity, Path.relative_to_cwd(&1.file), &1.position})
      IO.inspect({status, all})'
    """

    write("c_src/more.cpp", "\nint more(int n) { if (n) return 1; }")
    assert run(compile) =~ ~s({:ok, [{:warning, "c_src/more.cpp", {2, 36}}]})
    assert run("! mix compile --warnings-as-errors") =~ "c_src/more.cpp:2:36: warning"

    # The compiler reports this in a header of the standard library.
    write("c_src/more.cpp", "#include <optional>\nstd::optional<int&> more;")
    assert run(compile) =~ ~r/\{:error,\s+\[\s*\{:error, "c_src\/more.cpp", \{2, 21\}\}/

    for {name, value} <- [_GLIBCXX_DEBUG: 1, _GLIBCXX_USE_CXX11_ABI: 0] do
      write("c_src/more.cpp", """
      #define #{name} #{value}
      #include <supervisorring/term.h>
      using supervisorring::Term;
      auto more() { return to_text(Term::tuple(std::vector<Term>())).size(); }
      """)

      assert run("! mix compile") =~ ~r/-D#{name}\S* changes the ABI of the standard library/
    end

    File.rm!("c_src/more.cpp")
  end

  defp sanitizer do
    write("c_src/vendor/sum.c", "int all[1];\nint sum(int at) { return all[at]; }")
    output = run("! CXXFLAGS=-fsanitize=address #{call(:flags)}")
    assert output =~ ~r/global-buffer-overflow.* in sum c_src\/vendor\/sum.c:2.*cpp_fault/s
  end

  @tag :once
  test "rebar3 builds a release" do
    [["erlang parse", hooks] | _] = Terminal.blocks("guides/cpp/building.md")
    run("rebar3 new release shop && mkdir shop/_checkouts")
    File.cd!("shop")
    File.ln_s!("#{@home}/supervisorring", "_checkouts/supervisorring")
    edit("rebar.config", ~r/\{deps, \[\]\}/, "{deps, [supervisorring]}")
    edit("apps/shop/src/shop.app.src", ~r/stdlib/, "stdlib, supervisorring")

    write("config/vm.args", """
    -name shop@127.0.0.1
    -setcookie shop
    -supervisorring bootstrap auto data_dir '"#{Path.expand("states")}"'
    """)

    write("apps/shop/rebar.config", hooks)
    add_class("apps/shop", "shop")
    write("apps/shop/c_src/value.cpp", "int value() { return OF_PROFILE + OF_SCRIPT; }")
    flag = &~s({supervisorring, [{cxxflags, "-D#{&1}"}]})
    edit("rebar.config", ~r/\{prod, \[/, "{prod, [#{flag.("OF_PROFILE=1")},")
    write("apps/shop/rebar.config.script", "[#{flag.("OF_SCRIPT=2")} | CONFIG].")

    run("ERL_FLAGS='-name dev@127.0.0.1' rebar3 as prod do clean, compile")
    run("rebar3 as prod release && mv _build/prod/rel/shop moved")
    assert compiled(run("rebar3 as prod compile")) == []
    run("rebar3 as prod clean")
    assert Path.wildcard("{apps,_build}/**/*.{o,so}") == []

    shell = Terminal.open("moved/bin/shop console")

    Port.command(shell, """
    supervisorring:start_link([{name, shop}, {on_demand, shop}]),
    {value_is, supervisorring:call(shop, 1, value, 60000)}.
    """)

    assert Terminal.await(shell, ~r/value_is,\d|exception/) =~ "{value_is,3}"
  end

  @tag :once
  test "Mix builds a rebar3 library from git, and puts its deleted workers back" do
    [["erlang parse", hooks] | _] = Terminal.blocks("guides/cpp/building.md")
    run("rebar3 new lib fetched")
    write("fetched/rebar.config", hooks <> ~s({deps, [{supervisorring, {git, "none"}}]}.))
    add_class("fetched", "fetched")
    run("cd fetched && git init && git add . && git -c user.name=a -c user.email=a commit -m a")

    package = String.replace(@dependency, "}", ", override: true}")
    run("mix new user --module User")
    File.cd!("user")
    edit("mix.exs", ~r/# \{:dep_from_hexpm.*/, ~s(#{package}, {:fetched, git: "#{@home}/fetched"}))
    run("export MIX_REBAR3=$(command -v rebar3) && mix deps.get && mix compile")

    run("git -C deps/fetched clean -fdx")
    assert run(call(:fetched)) =~ "value: 1"
  end

  defp call(class) do
    "mix run -e 'Supervisorring.start_link(name: S, on_demand: :#{class}); " <>
      "IO.inspect(Supervisorring.call(S, 1, :value, 60_000), label: :value)'"
  end

  defp new_project(arguments, dependency) do
    run("mix new #{arguments}")
    file = "#{hd(String.split(arguments))}/mix.exs"
    edit(file, ~r/# \{:dep_from_hexpm.*/, dependency)
    edit(file, ~r/deps: deps\(\)/, @compilers)
  end

  # A plain GenServer compiles in half the time of an Actor.
  defp add_class(folder, name) do
    write("#{folder}/c_src/value.cpp", "int value() { return 1; }")

    write("#{folder}/c_src/class.cpp", """
    #include <supervisorring/version.h>
    #include <supervisorring/worker.h>
    using namespace supervisorring;
    int value();
    struct Value : GenServer {
      CallReaction handle_call(const Term&, const From&) override {
        return reply(integer(value()));
      }
    };
    SUPERVISORRING_WORKERS(registry) { registry.add<Value>("#{name}"); }
    """)
  end

  defp write(file, text) do
    File.mkdir_p!(Path.dirname(file))
    File.write!(file, text)
  end

  defp recompile(iex) do
    Port.command(iex, ~s[recompile()\nIO.puts(:stderr, "has " <> "recompiled")\n])
    Terminal.await(iex, "has recompiled")
  end

  defp compiled(output), do: Enum.sort(List.flatten(Regex.scan(~r/Compiling \Kc_src\S+/, output)))

  defp show(request), do: ~s[Supervisorring.call(Shows, "hamlet", #{request}, 60_000)]
end
