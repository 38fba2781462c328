defmodule Chaos.Member do
  @moduledoc "Names the members: `:a` to `:d` are BEAM nodes, and `:x` to `:z` are C nodes."

  @numbers [a: 1, b: 2, c: 3, d: 4, x: 5, y: 6, z: 7]

  def all, do: Keyword.keys(@numbers)
  def beam?(member), do: member < :x
  def address(member), do: "10.77.#{@numbers[member]}.2"
  def gateway(member), do: "10.77.#{@numbers[member]}.1"
  def node_name(member), do: :"#{member}@#{address(member)}"
  def of(node), do: node |> Atom.to_string() |> String.first() |> String.to_atom()
end
