defmodule Mix.Tasks.Compile.Seats do
  @moduledoc "Compiles the seat allocator into a shared library in the application's `priv`."
  use Mix.Task.Compiler

  @source "c_src/seats.cpp"

  @impl true
  def run(_args) do
    include = Path.join(Mix.Project.deps_paths().supervisorring, "cnode/include")
    library = Path.join(Mix.Project.app_path(), "priv/libseats.so")

    if Mix.Utils.stale?([@source | Path.wildcard("#{include}/**/*.h")], [library]) do
      Mix.shell().info("Compiling #{@source}")
      File.mkdir_p!(Path.dirname(library))
      args = ~w(-std=c++20 -O1 -fPIC -shared) ++ ["-I", include, @source, "-o", library]
      args = flags(:os.type()) ++ args
      {_output, status} = System.cmd("g++", args)
      if status != 0, do: Mix.raise("#{@source} does not compile")
    end

    :ok
  end

  # The library's symbols are in ringnode, and Boost comes from Homebrew.
  defp flags({:unix, :darwin}), do: ~w(-undefined dynamic_lookup -I/opt/homebrew/include)
  defp flags(_linux), do: []
end

defmodule TicketShop.MixProject do
  use Mix.Project

  def project do
    [
      app: :ticket_shop,
      version: "1.0.0",
      elixir: "~> 1.14",
      compilers: [:seats | Mix.compilers()],
      deps: [{:supervisorring, path: "../.."}]
    ]
  end

  def application do
    [mod: {TicketShop.Application, []}, extra_applications: [:logger]]
  end
end
