defmodule Chaos.TransfersTest do
  use ExUnit.Case, async: true
  alias Chaos.Check.Transfers

  @sound %{paid: [64, 1, 128], credited: [1, 64, 128], fired: [128, 64, 1]}

  test "only the payments between two accounts keep their order" do
    assert findings([@sound]) == []
  end

  test "a message or a timer that does not count once is reported" do
    for credited <- [[1, 64], [1, 64, 64, 128], [1, 128, 64]],
        do: assert([{5, _}] = findings([%{@sound | credited: credited}]))

    assert [{5, _}] = findings([%{@sound | fired: [1, 1, 64, 128]}])
  end

  test "each acknowledged voucher reaches the till once" do
    assert findings([@sound], [7, 9], [7]) == []
    for till <- [[9], [7, 7]], do: assert([{5, _}] = findings([@sound], till, [7]))
  end

  test "a journal that does not match the balance is reported" do
    [first, second | rest] = with_journal(@sound).journal
    longer = [first, second | rest] ++ [{7, 1}]

    for journal <- [[second | rest], [first, {2, -2} | rest], longer] do
      assert [{5, "The journal" <> _}] = findings([Map.put(@sound, :journal, journal)])
    end
  end

  defp findings(accounts, till \\ [], witness \\ []) do
    audited = accounts ++ [%{paid: [], credited: till}, %{paid: [], credited: witness}]
    Transfers.findings(Enum.map(audited, &with_journal/1))
  end

  defp with_journal(account) do
    amounts = Enum.map(account.paid, &(-&1)) ++ account.credited
    Map.put_new(account, :journal, Enum.with_index(amounts, &{&2 + 1, &1}))
  end
end
