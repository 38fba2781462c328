defmodule Chaos.Check.Transfers do
  @moduledoc """
  Checks the bank: each payment is credited once and in order, so the total is conserved, and each
  timer counts once. Only a split brain or the loss of acknowledged writes excuses anything.
  """
  import Chaos.History
  alias Chaos.{Bank, Round}

  @spec check(struct()) :: [map()]
  def check(history) do
    for audit <- all(history, :bank),
        not Enum.any?(history.rounds, &excuses?/1),
        {rule, text} <- findings(audit.accounts),
        do: violation(rule, text, [audit])
  end

  @spec findings([map()]) :: [{term(), String.t()}]
  def findings(audited) do
    {accounts, [till, witness]} = Enum.split(audited, -2)

    [paid, credited, fired] =
      for key <- [:paid, :credited, :fired], do: Enum.flat_map(accounts, & &1[key])

    checks = [
      {paid != [], :coverage, "No payment was made."},
      {Enum.group_by(paid, &Bank.parties/1) == Enum.group_by(credited, &Bank.parties/1), 5,
       "A saved message was lost, repeated or overtaken."},
      {Enum.sort(paid) == Enum.sort(fired), 5, "A saved timer did not count once."},
      {Enum.uniq(witness.credited) -- till.credited == [], 5,
       "A message was lost with its sender."},
      {till.credited == Enum.uniq(till.credited), 5, "A message of a removed server was repeated."}
    ]

    for {false, rule, text} <- checks, do: {rule, text}
  end

  defp excuses?(round) do
    (Round.branches?(round) and Round.split?(round)) or
      Enum.any?(round.members, &Round.replicas_lost?(round, &1))
  end
end
