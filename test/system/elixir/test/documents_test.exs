# What a program can check of the pages: links, commands and code. CONTRIBUTING.md says how a page
# marks its blocks, and how to check one page.
Code.require_file("member.exs", __DIR__)
[{Notebook, notebook}] = Code.require_file("notebook.exs", __DIR__)

defmodule DocumentsTest do
  use ExUnit.Case

  @notebook notebook
  @root Path.expand("../../../..", __DIR__)
  @pages for pattern <- ~w({README,SECURITY,CONTRIBUTING}.md guides/**/*.md cnode/examples/*.md),
             file <- Path.wildcard(Path.join(@root, pattern)),
             do: Path.relative_to(file, @root)
  # The examples of the others use the Counter of worker.h.
  @headers for name <- ~w(worker cnode crdt external_format gen_server gen_serverring result) ++
                        ~w(specs term testing described actor actor_base expected awaitables) ++
                        ~w(child_ref actor_asio stream durable durable_terms client response) ++
                        ~w(codec cnode_options),
               do: "cnode/include/supervisorring/#{name}.h"

  @beam ["elixir", "elixir config", "elixir mix", "elixir parse", "elixir test"] ++
          ["erlang", "erlang module", "erlang config", "erlang parse"]
  @cpp ["cpp", "cpp node", "cpp worker"]
  @languages @beam ++ @cpp ++ ["sh", "cmake", "text"]

  setup_all do
    dir = Path.join(System.tmp_dir!(), "documents_#{System.pid()}")
    File.mkdir_p!(dir)
    on_exit(fn -> File.rm_rf!(dir) end)
    {:ok, dir: dir}
  end

  defp blocks(page, languages), do: Enum.filter(Notebook.blocks(page), &(&1.language in languages))

  defp report([]), do: :ok
  defp report(failures), do: flunk("\n" <> Enum.join(failures, "\n\n"))

  # ---- links ------------------------------------------------------------------------------------

  test "links lead somewhere" do
    {files, 0} = System.cmd("git", ["ls-files", "-co", "--exclude-standard", "*.md"], cd: @root)

    report(
      for file <- String.split(files),
          [_, link] <- Regex.scan(~r/\]\(([^)\s]+)\)/, prose(file)),
          not String.contains?(link, "://"),
          not there?(file, String.split(link, "#")),
          do: "#{file}: #{link} does not exist"
    )
  end

  test "the table of contents has every page once" do
    {:ok, contents} = :file.consult(Path.join(@root, "docs/html/contents.config"))

    listed =
      for {:pages, _title, folder, files} <- contents,
          file <- files,
          do: Path.expand(file, Path.join(@root, folder))

    patterns = ~w(*.md {guides,docs}/**/*.md cnode/examples/*.md examples/*/README.md)
    pages = Enum.flat_map(patterns, &Path.wildcard(Path.join(@root, &1)))
    assert pages -- listed == [Path.join(@root, "README.md")]
    assert listed -- pages == []
  end

  defp there?(file, ["" | anchor]), do: there?(file, [Path.basename(file) | anchor])

  defp there?(file, [path | anchor]) do
    target = file |> Path.dirname() |> Path.join(path) |> Path.expand(@root)
    File.exists?(target) and (anchor == [] or hd(anchor) in anchors(target))
  end

  # As GitHub makes them from headings; the second "Ports" is ports-1.
  defp anchors(file) do
    for [_, heading] <- Regex.scan(~r/^#+ +(.*?) *$/m, prose(file)), reduce: [] do
      anchors ->
        text = heading |> String.replace(~r/\[(.*?)\]\(.*?\)/, "\\1") |> String.downcase()
        anchor = text |> String.replace(~r/[^\p{L}\p{N}_ -]/u, "") |> String.replace(" ", "-")
        again = Enum.find(1..99, &("#{anchor}-#{&1}" not in anchors))
        [if(anchor in anchors, do: "#{anchor}-#{again}", else: anchor) | anchors]
    end
  end

  # A page without its blocks.
  defp prose(file),
    do: file |> Path.expand(@root) |> File.read!() |> String.replace(~r/^ *```.*?^ *```$/ms, "")

  # ---- languages and commands -------------------------------------------------------------------

  test "every block has a language" do
    indented = ~r/^ *[^-*\d ].*\n\n( {4}\S.*)/m

    report(
      for page <- @pages,
          [_, code] <- Regex.scan(indented, prose(page)),
          do: "#{page}: no ``` before\n#{code}"
    )

    report(
      for page <- @pages, block <- Notebook.blocks(page), block.language not in @languages do
        "#{page}:#{block.line}: the language is #{inspect(block.language)}, " <>
          "none of: #{Enum.join(@languages, ", ")}"
      end
    )
  end

  test "commands exist" do
    report(
      for page <- @pages,
          block <- blocks(page, ["sh"]),
          command <- block.code |> String.replace("\\\n", " ") |> String.split(~r/(#.*)?\n/),
          wrong = command |> String.replace(~r/^\S*\//, "") |> String.split() |> wrong(),
          do: "#{page}:#{block.line}: #{command}\n#{wrong}"
    )
  end

  defp wrong(["ringnode", command | words]) do
    help = System.cmd(Path.join(@root, "priv/ringnode"), [command, "--help"]) |> elem(0)
    flags = for "--" <> flag <- words, do: "--" <> hd(String.split(flag, "="))
    unknown = Enum.reject(flags, &(help =~ ~r/^ *(-\w,)?#{&1}\b/m))

    cond do
      help =~ "Usage: ringnode [" -> "there is no ringnode #{command}"
      unknown != [] -> "ringnode #{command} has no #{Enum.join(unknown, ", ")}"
      true -> nil
    end
  end

  defp wrong(["make" | words]) do
    makefiles = [Path.join(@root, "Makefile") | Path.wildcard(Path.join(@root, "test/*/*.mk"))]
    makefile = Enum.map_join(makefiles, &File.read!/1)
    words = Enum.reject(words, &(&1 =~ "/"))
    unknown = Enum.reject(words, &(&1 =~ ~r/^-|=/ or makefile =~ ~r/^([\w -]* )?#{&1}( [^=]*)?:/m))
    if unknown != [], do: "the Makefile has no #{Enum.join(unknown, ", ")}"
  end

  defp wrong(_other), do: nil

  # ---- Elixir and Erlang ------------------------------------------------------------------------

  for page <- @pages, Enum.any?(Notebook.blocks(page), &(&1.language in @beam)) do
    @tag page: page
    test("#{page} runs", %{dir: dir}, do: unquote(page) |> blocks(@beam) |> run(dir) |> report())
  end

  # They build on each other, and the test of that page runs them in order.
  test "the examples of `h Supervisorring` are those of its page" do
    {:docs_v1, _, _, _, of_module, _, entries} = Code.fetch_docs(Supervisorring)

    examples =
      for %{"en" => doc} <- [of_module | Enum.map(entries, &elem(&1, 3))],
          [example] <- Regex.scan(~r/^    .*\n(?:\n*    .*\n)*/m, doc),
          do: String.replace(example, ~r/^    /m, "")

    assert length(examples) > 10
    page = "guides/reference/functions.md"
    assert Enum.uniq(examples) -- Enum.map(blocks(page, @beam ++ @cpp), & &1.code) == []
  end

  # On a BEAM that is a ring of one, in a directory of its own. To a page it is dev1@127.0.0.1.
  defp run([%{file: page} | _] = blocks, dir) do
    name = name(page)
    File.mkdir_p!(Path.join(dir, name))
    workers = if page in @pages, do: Enum.map(blocks(page, ["cpp worker"]), &library(&1, dir))
    options = [app: :supervisorring, args: [~c"-hidden"], workers: workers || []]
    %{peer: peer, node: node} = Member.start(name, dir, options)
    Member.call(node, File, :cd!, [Path.join(dir, name)])
    {:module, _} = Member.call(node, :code, :load_binary, [Notebook, ~c"notebook", @notebook])

    if page == "guides/servers/phoenix.md",
      do: Member.call(node, Code, :require_file, ["pubsub.exs", __DIR__])

    own = &String.replace(&1, "dev1@127.0.0.1", "#{node}")
    blocks = for block <- blocks, do: %{block | code: own.(block.code)}
    failures = :erpc.call(node, Notebook, :run, [blocks], 60_000)
    Member.stop(peer)
    failures
  end

  # Pages in different folders can have the same base name.
  defp name(page) do
    parts = page |> Path.rootname() |> String.downcase() |> Path.split()
    parts |> Enum.take(-2) |> Enum.join("_")
  end

  # ---- C++ --------------------------------------------------------------------------------------

  for page <- @pages, Enum.any?(Notebook.blocks(page), &(&1.language in @cpp)) do
    @tag :cpp
    @tag page: page
    test("#{page} compiles", %{dir: dir}, do: unquote(page) |> blocks(@cpp) |> compile(dir))
  end

  test("the examples in headers compile", %{dir: dir},
    do: @headers |> Enum.flat_map(&Notebook.blocks/1) |> compile(dir)
  )

  # A block with an #include is a file. Besides, all blocks follow each other in one file, where
  # each can use what those before it define, or define it anew.
  defp compile(blocks, dir) do
    include = ~r/^ *#include .*$/m
    alone? = &(&1.code =~ include and &1.language != "cpp worker")
    files = for block <- blocks, alone?.(block), do: located(block)

    write_named(blocks, dir)

    together = [
      "#include <gtest/gtest.h>\n#include <supervisorring/cnode.h>\n",
      "#include <supervisorring/testing.h>\n",
      for(block <- blocks, line <- Regex.scan(include, block.code), do: [line, "\n"]),
      "using namespace supervisorring;\n",
      "#undef SUPERVISORRING_WORKERS\n",
      "#define SUPERVISORRING_WORKERS(registry) void workers(WorkerRegistry& registry)\n",
      for {block, number} <- Enum.with_index(blocks) do
        code = located(%{block | code: String.replace(block.code, include, "")})
        statements? = block.language == "cpp node"
        code = if statements?, do: ["void run(CNode& node) {\n", code, "}\n"], else: code
        ["namespace block#{number} {\n", code]
      end,
      for(_block <- blocks, do: "}")
    ]

    flags = ["-std=c++23", "-fsyntax-only", "-fdiagnostics-color=never", "-I", installed(dir)]

    [together | files]
    |> Enum.with_index(&{&1, Path.join(dir, "#{&2}.cpp")})
    |> Task.async_stream(&errors(&1, flags), timeout: :infinity)
    |> Enum.flat_map(fn {:ok, errors} -> errors end)
    |> report()
  end

  defp write_named(blocks, dir) do
    for block <- blocks,
        [_, header] <- Regex.scan(~r{\A// (\w+\.(?:h|cpp))\n}, block.code),
        do: File.write!(Path.join(dir, header), ["#pragma once\n", located(block)])
  end

  defp library(block, dir) do
    write_named(blocks(block.file, ["cpp"]), dir)
    path = Path.join(dir, "#{name(block.file)}_#{block.line}")
    flags = ["-std=c++23", "-shared", "-fPIC", "-I", installed(dir), "-o", path <> ".so"]
    report(errors({located(block), path <> ".cpp"}, flags))
    path <> ".so"
  end

  defp located(block), do: ["#line #{block.line} \"#{block.file}\"\n", block.code]

  defp errors({code, file}, flags) do
    File.write!(file, code)
    ei = List.last(Path.wildcard("#{:code.lib_dir()}/erl_interface-*"))
    libraries = if "-shared" in flags, do: ["#{ei}/lib/libei.a"], else: []
    arguments = flags ++ ["-pthread", "-I", "#{ei}/include", file] ++ libraries
    {output, status} = System.cmd("g++", arguments, stderr_to_stdout: true)
    if status == 0, do: [], else: [output]
  end

  # The headers as a user has them.
  defp installed(dir) do
    build = System.get_env("BUILD", Path.join(@root, "_build/release"))
    prefix = Path.join(dir, "installed")
    install = ["--install", build, "--prefix", prefix]
    if not File.exists?(prefix), do: {_output, 0} = System.cmd("cmake", install)
    Path.join(prefix, "include")
  end
end
