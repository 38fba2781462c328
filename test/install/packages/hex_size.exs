# Checks that the files of a package that mix.exs lists leave a fifth of Hex's limit to spare.
#
#   elixir hex_size.exs ARCHIVE
limit = 16 * 1024 * 1024
[archive] = System.argv()
dir = Path.join(System.tmp_dir!(), "hex_size_#{System.os_time()}")
File.mkdir!(dir)
System.at_exit(fn _status -> File.rm_rf!(dir) end)
{_, 0} = System.cmd("tar", ["-xzf", archive, "-C", dir, "--strip-components=1"])

bytes =
  File.cd!(dir, fn ->
    Mix.start()
    Code.require_file("mix.exs")
    files = Enum.map(Mix.Project.config()[:package][:files], &to_charlist/1)

    # Like Hex, erl_tar stores each hard link as a file.
    :ok = :erl_tar.create(~c"contents.tar.gz", files, [:compressed])
    File.stat!("contents.tar.gz").size
  end)

percent = ceil(100 * bytes / limit)
IO.puts("#{Path.basename(archive)} takes #{percent}% of Hex's limit.")
if percent > 80, do: exit({:shutdown, 1})
