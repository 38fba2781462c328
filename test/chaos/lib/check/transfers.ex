defmodule Chaos.Check.Transfers do
  @moduledoc """
  Checks the bank: each payment is credited once and in order, so the total is conserved, and each
  timer counts once. Each account's journal matches its balance, entry by entry. That also holds in
  a restored backup, and under `quorum` when the last writes are lost. Under `keep_all`, a split
  brain or such a loss excuses everything.
  """
  import Chaos.History
  alias Chaos.{Bank, Round}

  @spec check(struct()) :: [map()]
  def check(history) do
    for audit <- all(history, :bank) ++ all(history, :restored),
        not Enum.any?(history.rounds, &excuses?/1),
        {rule, text} <- findings(witnessed(history, audit.accounts)),
        do:
          violation(rule, if(audit.type == :restored, do: "In a backup: ", else: "") <> text, [
            audit
          ])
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
      {Enum.all?([till | accounts], &matches_journal?/1), 5,
       "The journal of an account does not match its balance."},
      {Enum.uniq(witness.credited) -- till.credited == [], 5,
       "A message was lost with its sender."},
      {till.credited == Enum.uniq(till.credited), 5, "A message of a removed server was repeated."}
    ]

    for {false, rule, text} <- checks, do: {rule, text}
  end

  defp matches_journal?(account) do
    {numbers, amounts} = Enum.unzip(account.journal)
    {debits, credits} = Enum.split_with(amounts, &(&1 < 0))

    numbers == Enum.to_list(1..length(numbers)//1) and credits == account.credited and
      Enum.map(debits, &abs/1) == account.paid
  end

  # The witness may remember a payment that was lost as a whole.
  defp witnessed(history, accounts) do
    if Enum.any?(history.rounds, &loses_writes?/1),
      do: List.replace_at(accounts, -1, %{credited: []}),
      else: accounts
  end

  defp excuses?(round), do: Round.forks?(round) or (Round.branches?(round) and loses_writes?(round))
  defp loses_writes?(round), do: Enum.any?(round.members, &Round.replicas_lost?(round, &1))
end
