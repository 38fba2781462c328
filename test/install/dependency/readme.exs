# Follows the README in a new Mix project, block by block and with no further configuration, and
# then the guides that continue its example.
# run.sh starts it in namespaces of its own, in a folder that has the checkout as `supervisorring`.
Code.require_file("terminal.exs", __DIR__)
import ExUnit.Assertions

# Only `make demo` and `make test` are left out.
[
  ["sh", "make demo" <> _],
  ["text", _demo],
  ["elixir mix", dependency],
  ["elixir", pages],
  ["cpp", page_class],
  ["sh", page_node],
  ["elixir", counters],
  ["elixir config", config]
] = Terminal.blocks("README.md")

readme = File.read!(Path.join(__DIR__, "../../../README.md"))
[iex] = Regex.run(~r/iex --name [^`]+/, readme)
[_, server, tree, call] = Regex.run(~r/(.*^end\n)\n(.*)^(Supervisorring.call.*)/ms, pages)

# The guides continue with the README's Page.
[["elixir config", production], ["sh", bootstrap], ["sh", release], ["sh", job]] =
  Terminal.blocks("guides/operate/deploying.md")

assert production == config
[["elixir", classic] | _] = Terminal.blocks("guides/migrate/migrating.md")

# elixir_tutorial.exs continues here, in the project that it has made.
if not File.exists?("mix.exs") do
  Terminal.run("mix new my_app --sup")
  File.cd!("my_app")
  Terminal.edit("mix.exs", ~r/# \{:dep_from_hexpm.*/, dependency)
end

# The examples are pasted into IEx, so the project starts no supervisor yet.
application = "lib/my_app/application.ex"
start = ~r/children = \[.*start_link\(children.*?\)/s
no_children = "children = []\nSupervisor.start_link(children, strategy: :one_for_one)"
Terminal.edit(application, start, no_children)
File.rm_rf!("lib/page.ex")

dev1 = Terminal.open(iex)
promised = &List.last(Regex.run(~r/# => (.*)/, &1))
Terminal.run("make -C ../supervisorring install")

# The servers, and the C node beside them
assert Terminal.type(dev1, pages) == promised.(pages)
increment_all = "Enum.uniq(for id <- 1..30, do: Supervisorring.call(Pages, id, :increment))"
assert Terminal.type(dev1, increment_all) == "[1]"
[_, class_file] = Regex.run(~r/Save it as `([^`]+)`/, readme)
File.write!(class_file, page_class)
Terminal.await(Terminal.open(page_node), "listens on")

Terminal.eventually(dev1, """
Enum.each(1..30, &Supervisorring.call(Pages, &1, :get))
Enum.any?(Supervisorring.which_children(Pages), &(node(elem(&1, 1)) != node()))
""")

assert Terminal.type(dev1, increment_all) == "[2]"
assert Terminal.type(dev1, call) == "2"

# Each language fires the timers that the other has set.
for move <- ~w(drain undrain) do
  Terminal.type(dev1, increment_all)
  Terminal.run("ringnode pause --name dev1@127.0.0.1")
  Terminal.type(dev1, "for id <- 1..30, do: Supervisorring.call(Pages, id, {:reset_in, 1})")
  Terminal.run("ringnode #{move} --name cpp1@127.0.0.1 && sleep 2")
  Terminal.run("ringnode resume --name dev1@127.0.0.1")
  Terminal.eventually(dev1, "Enum.all?(1..30, &(Supervisorring.call(Pages, &1, :get) == 0))")
end

assert Terminal.type(dev1, counters) == promised.(counters)

# From here on, the server is a part of the application.
File.write!("lib/page.ex", server)
Terminal.edit(application, start, tree)

# Unnamed nodes
unnamed = Terminal.open("iex -S mix")
assert Terminal.type(unnamed, call) == "1"
assert Terminal.type(unnamed, counters) == promised.(counters)
assert Terminal.type(unnamed, classic) == ":nonode@nohost"
Terminal.edit("test/my_app_test.exs", ~r/assert .*/, "assert 1 == #{call}")
assert Terminal.run("mix test") =~ ~r/ 0 failures|Result: \d+ passed/

# The release, on two hosts. Node.connect/1 stands for the cluster library.
# Each host has its own /var/lib, for which its working directory stands.
File.mkdir_p!("config")
File.write!("config/runtime.exs", String.replace(production, "/var/lib/my_app", "volume"))
Terminal.run(release)
File.cd!("_build/prod/rel")
File.cp_r!("my_app", "second_host")
host = &[RELEASE_DISTRIBUTION: "name", RELEASE_NODE: "app#{&1}@127.0.0.1"]
first = Terminal.open("cd my_app && bin/my_app start_iex", host.(1))
assert Terminal.type(first, call) =~ ~r/^\{:timeout, .*unavailable: ".*ringnode bootstrap/
second = Terminal.open("cd second_host && bin/my_app start_iex", host.(2))
assert Terminal.type(second, ~s[Node.connect(:"app1@127.0.0.1")]) == "true"
bootstrap = bootstrap |> String.trim() |> String.replace("my_app@10.0.0.4", "app1@127.0.0.1")
Terminal.run(bootstrap <> " --cookie-file my_app/releases/COOKIE")
Terminal.eventually(second, "length(Supervisorring.status().voters) == 2")
assert Terminal.type(first, call) == "1"

# A job, without and with the application's supervision tree
File.cd!("my_app")
assert Terminal.run(job, host.(1)) == "2\n"

with_tree =
  String.replace(job, "eval '", "eval '{:ok, _} = Application.ensure_all_started(:my_app); ")

assert Terminal.run(with_tree, host.(1)) == "3\n"
assert Terminal.type(second, "Enum.count(NanoRing.all())") == "2"
refute File.exists?("data")

# The same release with the steps for TLS
operations = Enum.map(Terminal.blocks("guides/operate/operations.md"), &List.last/1)
File.cd!("../../../..")

[options, applications, variable] =
  for text <- ~w(certfile extra_applications ERL_AFLAGS),
      do: operations |> Enum.find(&(&1 =~ text)) |> String.replace("/etc/ring", File.cwd!())

File.write!("tls.conf", options)
Terminal.edit("mix.exs", ~r/extra_applications: \[.*\]/, String.trim(applications))

Terminal.run("""
new="openssl req -x509 -newkey rsa:2048 -nodes"
$new -subj /CN=ca -keyout ca.key -out ca.pem
$new -subj /CN=host -keyout key.pem -out cert.pem -CA ca.pem -CAkey ca.key \
  -addext subjectAltName=IP:127.0.0.1,DNS:127.0.0.1 -addext basicConstraints=CA:FALSE
#{String.trim(release)} --path with_tls
""")

File.cd!("with_tls")

[third, fourth] =
  for n <- [3, 4] do
    File.mkdir!("host#{n}")
    Terminal.open("cd host#{n}\n" <> variable <> "../bin/my_app start_iex", host.(n))
  end

assert Terminal.type(third, ":init.get_argument(:proto_dist)") =~ "inet_tls"
Terminal.eventually(fourth, ~s[Node.connect(:"app3@127.0.0.1")])
assert Terminal.type(third, "Supervisorring.bootstrap()") == ":ok"
Terminal.eventually(third, ~s[Supervisorring.call(Pages, "page-17", :get) == 0])
File.cd!("host3")
job = "../" <> job
assert Terminal.run(variable <> job, host.(3)) == "1\n"
assert Terminal.run(variable <> String.replace(job, "eval", "rpc"), host.(3)) == "2\n"
