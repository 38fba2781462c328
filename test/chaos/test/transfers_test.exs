defmodule Chaos.TransfersTest do
  use ExUnit.Case, async: true
  alias Chaos.Check.Transfers

  @sound %{paid: [64, 1, 128], credited: [1, 64, 128], fired: [128, 64, 1]}

  test "only the payments between two accounts keep their order" do
    assert Transfers.findings([@sound]) == []
  end

  test "a message or a timer that does not count once is reported" do
    for credited <- [[1, 64], [1, 64, 64, 128], [1, 128, 64]],
        do: assert([{5, _}] = Transfers.findings([%{@sound | credited: credited}]))

    assert [{5, _}] = Transfers.findings([%{@sound | fired: [1, 1, 64, 128]}])
  end
end
