# Follows guides/start/getting-started-cpp.md, in the same setting as readme.exs.
Code.require_file("terminal.exs", __DIR__)
import ExUnit.Assertions

blocks = Terminal.blocks("guides/start/getting-started-cpp.md")
File.mkdir!("counters")
File.cd!("counters")

for [language, code] <- blocks, language != "sh" do
  [_comment, name | _] = String.split(code)
  File.write!(name, code)
end

File.write!("steps", for(["sh", commands] <- blocks, do: commands))
counts = for [line] <- Regex.scan(~r/^\d+$/m, Terminal.run("bash -e steps")), do: line
assert counts == Enum.flat_map(~w(1 2 12), &List.duplicate(&1, 6))
