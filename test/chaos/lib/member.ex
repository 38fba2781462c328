defmodule Chaos.Member do
  @moduledoc """
  Names the members: `:a` to `:d` are BEAM nodes, and `:x` to `:z` are C nodes. Their successors in
  a replacement are `:e` to `:h`, and `:u` to `:w`.
  """

  @successors [a: :e, b: :f, c: :g, d: :h, x: :u, y: :v, z: :w]
  @numbers Enum.with_index(Keyword.keys(@successors) ++ Keyword.values(@successors), 1)

  def all, do: Keyword.keys(@successors)
  def successor(member), do: Keyword.fetch!(@successors, member)
  def beam?(member), do: member < :u
  def address(member), do: "10.77.#{@numbers[member]}.2"
  def gateway(member), do: "10.77.#{@numbers[member]}.1"
  def node_name(member), do: :"#{member}@#{address(member)}"
  def of(node), do: node |> Atom.to_string() |> String.first() |> String.to_atom()
end
