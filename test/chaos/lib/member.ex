defmodule Chaos.Member do
  @moduledoc """
  Names the members: `:a` to `:t` are BEAM nodes, and `:u` to `:z` are C nodes. A deploy draws from
  all `names/0`. Other events use the members of `all/0` and their successors.
  """

  @compile {:no_warn_undefined, :netns}
  @successors [a: :e, b: :f, c: :g, d: :h, x: :u, y: :v, z: :w]
  @names Keyword.keys(@successors) ++ Keyword.values(@successors) ++ ~w(i j k l m n o p q r s t)a
  @numbers Enum.with_index(@names, 1)

  def names, do: @names
  def all, do: Keyword.keys(@successors)
  def successor(member), do: Keyword.fetch!(@successors, member)
  def beam?(member), do: member < :u
  def number(member), do: Keyword.fetch!(@numbers, member)
  def address(member), do: to_string(:netns.address(number(member)))

  @doc "A node without a host of its own, such as a pod, goes by its node name."
  def node_name(member) when member in @names, do: :"#{letter(member)}@#{address(member)}"
  def node_name(node), do: node

  def of(node),
    do: node |> Atom.to_string() |> String.first() |> String.downcase() |> String.to_atom()

  # A capital letter sorts first, as `cpp1` does before `my_app`.
  defp letter(member) do
    if not beam?(member) and System.get_env("CHAOS_C_NODES_FIRST") == "true",
      do: String.upcase("#{member}"),
      else: member
  end
end
