defmodule Chaos.Voters do
  @moduledoc """
  Derives who may have a vote, by guides/reference/membership.md and with a cluster size of 3.
  The rules leave open which C nodes vote, so each function returns all possibilities.
  """
  alias Chaos.Member

  @least 3

  @typedoc "The voters, and the one that breaks a tie."
  @type t :: {[atom()], atom()}

  @typedoc "The member that has the tie-break, or `:any` BEAM, or the `:first` of them."
  @type tie :: atom()

  @doc "Returns the voters of a settled ring."
  @spec settled([atom()], tie()) :: [t()]
  def settled(members, tie \\ :first) do
    {beams, c_nodes} = Enum.split_with(members, &Member.beam?/1)
    votes = votes_of_c_nodes(members)

    for some <- subsets(c_nodes),
        length(some) == votes,
        voters <- with_ties(beams ++ some, members, tie),
        do: voters
  end

  @doc "Returns the voters at any time while members join and go, in any order."
  @spec during([atom()], [atom()], [atom()], tie()) :: [t()]
  def during(members, joining, going, tie \\ :first) do
    follow(settled(members, tie), members, joining, going, tie)
  end

  @spec quorum?([atom()], t()) :: boolean()
  def quorum?(members, {voters, tie_breaker}) do
    twice = 2 * Enum.count(voters, &(&1 in members))
    twice > length(voters) or (twice == length(voters) and tie_breaker in members)
  end

  @doc "Returns those that vote in every ring that consists of some of the members."
  @spec certain([atom()]) :: [atom()]
  def certain(members) do
    if votes_of_c_nodes(members) == Enum.count(members, &(not Member.beam?(&1))),
      do: members,
      else: Enum.filter(members, &Member.beam?/1)
  end

  defp follow(known, staying, joining, going, tie) do
    known = closure(known, staying, tie)
    joins = Enum.flat_map(joining, &follow(known, [&1 | staying], joining -- [&1], going, tie))
    goes = Enum.flat_map(going, &follow(known, staying -- [&1], joining, going -- [&1], tie))
    Enum.uniq(known ++ joins ++ goes)
  end

  defp closure(known, staying, tie) do
    sets = for {voters, _} <- known, set <- steps(voters, staying), uniq: true, do: set
    all = Enum.uniq(known ++ Enum.flat_map(sets, &with_ties(&1, staying, tie)))
    if all == known, do: known, else: closure(all, staying, tie)
  end

  defp steps(voters, staying) do
    {beams, c_nodes} = Enum.split_with(staying, &Member.beam?/1)
    {voting, waiting} = Enum.split_with(c_nodes, &(&1 in voters))
    free = votes_of_c_nodes(staying) - length(voting)
    gone = if length(voters) > @least, do: voters -- staying, else: []

    cond do
      beams -- voters != [] -> for beam <- beams -- voters, do: [beam | voters]
      free > 0 and (gone == [] or length(beams) < 2) -> for node <- waiting, do: [node | voters]
      gone != [] -> for node <- gone, do: voters -- [node]
      free < 0 -> for node <- voting, do: voters -- [node]
      true -> []
    end
  end

  defp votes_of_c_nodes(members) do
    case Enum.split_with(members, &Member.beam?/1) do
      {[_, _, _ | _], _c_nodes} -> 0
      {[_, _], c_nodes} -> min(length(c_nodes), 2)
      {_beams, c_nodes} -> length(c_nodes)
    end
  end

  defp with_ties(voters, staying, tie) do
    voters = Enum.sort(voters)
    beams = Enum.filter(voters, &(Member.beam?(&1) and &1 in staying))

    holders =
      cond do
        tie == :first -> [List.first(beams, hd(voters))]
        tie in beams -> [tie]
        beams == [] -> voters
        true -> Enum.filter(voters, &Member.beam?/1)
      end

    for holder <- holders, do: {voters, holder}
  end

  @spec subsets([atom()]) :: [[atom()]]
  def subsets(members),
    do: Enum.reduce(members, [[]], fn member, all -> all ++ Enum.map(all, &[member | &1]) end)
end
