# Returns ExDoc's options, for mix.exs and for `ex_doc --config`. It runs at the repository's root.
defmodule Supervisorring.Docs do
  @moduledoc false
  # This is also ExDoc's Markdown processor. The pages are written for GitHub, whereas ExDoc finds a
  # linked page by its base name alone, and derives other anchors from the headings.

  {:ok, contents} = :file.consult("docs/html/contents.config")

  @modules for {:modules, title, modules} <- contents, do: {:"#{title}", modules}
  @groups (for {:pages, title, folder, files} <- contents do
             paths = for file <- files, do: Path.relative_to_cwd(Path.expand(file, folder))
             {:"#{title}", "#{folder}", paths}
           end)
  @pages ["README.md" | Enum.flat_map(@groups, &elem(&1, 2))]
  @first_pages Map.new(@groups, fn {_title, folder, [first | _]} -> {folder, first} end)

  def options do
    public = Enum.flat_map(@modules, &elem(&1, 1))

    [
      main: id("README.md"),
      formatters: ["html"],
      output: "doc",
      markdown_processor: __MODULE__,
      extras: for(page <- @pages, do: {page, filename: id(page)}),
      groups_for_extras: for({title, _folder, pages} <- @groups, do: {title, pages}),
      groups_for_modules: @modules,
      filter_modules: fn module, _metadata -> module in public end,
      # An Erlang spec would otherwise link to the page of an internal module.
      skip_code_autolink_to: &internal_type?(&1, public),
      # It names functions of the legacy libraries that this one lacks.
      skip_undefined_reference_warnings_on: ["guides/migrate/migrating.md"]
    ]
  end

  defp internal_type?("t:supervisorring_" <> _ = type, public),
    do: not Enum.any?(public, &String.starts_with?(type, "t:#{&1}:"))

  defp internal_type?(_reference, _public), do: false

  # guides/cpp/state.md is cpp_state, as in filter.awk.
  defp id(page) do
    parts = page |> Path.rootname() |> String.downcase() |> Path.split()
    parts |> Enum.take(-2) |> Enum.join("_")
  end

  def available?, do: true

  def to_ast(text, options) do
    page = Path.relative_to_cwd(options[:file])
    parse = &apply(ExDoc.Markdown.Earmark, :to_ast, [&1, options])

    if page in @pages,
      do: text |> without_test_tags() |> parse.() |> adapt(page),
      else: text |> link_paths() |> parse.()
  end

  # The second word of a block's language is for the tests.
  defp without_test_tags(text), do: String.replace(text, ~r/^( *```\w+) .*/m, "\\1")

  # An API entry names a guide by its path.
  defp link_paths(text),
    do: String.replace(text, ~r{guides/[a-z/-]+\.md}, &"[#{&1}](#{id(&1)}.html)")

  defp adapt(nodes, page) when is_list(nodes), do: Enum.map(nodes, &adapt(&1, page))

  defp adapt({tag, attributes, content, meta}, page) when tag in [:h2, :h3, :h4],
    do: {tag, [{:id, anchor(content)} | attributes], adapt(content, page), meta}

  defp adapt({:img, attributes, content, meta}, page),
    do: {:img, Keyword.update!(attributes, :src, &data_url(resolve(&1, page))), content, meta}

  defp adapt({:a, attributes, content, meta}, page) do
    case url(URI.parse(attributes[:href]), page) do
      nil -> {:span, [], content, meta}
      url -> {:a, [href: url], content, meta}
    end
  end

  defp adapt({tag, attributes, content, meta}, page),
    do: {tag, attributes, adapt(content, page), meta}

  defp adapt(text, _page), do: text

  # Returns nil for a file that is no page, such as a source.
  defp url(%URI{scheme: nil, path: path} = uri, page) when is_binary(path) do
    file = resolve(path, page)
    target = Map.get(@first_pages, file, file)
    if target in @pages, do: to_string(%{uri | path: id(target) <> ".html"})
  end

  defp url(uri, _page), do: to_string(uri)

  defp resolve(path, page), do: path |> Path.expand(Path.dirname(page)) |> Path.relative_to_cwd()

  # The option `assets` copies only whole folders, and the images stand beside the pages.
  defp data_url(file) do
    type = Map.fetch!(%{".svg" => "svg+xml", ".png" => "png"}, Path.extname(file))
    "data:image/#{type};base64," <> Base.encode64(File.read!(file))
  end

  defp anchor(heading) do
    words = heading |> text() |> String.downcase()
    words |> String.replace(~r/[^\p{L}\p{N}_ -]/u, "") |> String.replace(" ", "-")
  end

  defp text({_tag, _attributes, content, _meta}), do: text(content)
  defp text(nodes) when is_list(nodes), do: Enum.map_join(nodes, &text/1)
  defp text(text), do: text
end

Supervisorring.Docs.options()
