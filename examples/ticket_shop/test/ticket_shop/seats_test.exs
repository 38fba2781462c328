defmodule TicketShop.SeatsTest do
  # The C++ allocator runs on a ring of one that keeps no files, so each test has a show of its own.
  use ExUnit.Case, async: true

  alias TicketShop.{Orders, Shows}

  # Without the orders, a show's messages to them stay in its outbox. No other test uses the ring.
  setup_all do
    :ok = Supervisor.terminate_child(TicketShop.Supervisor, Orders)
  end

  test "released seats are free again" do
    assert reserve("hamlet", "ada", 2) == {:reserved, ["A1", "A2"]}
    assert TicketShop.available("hamlet") == 48

    Supervisorring.call(Shows, "hamlet", {:release, "ada"})
    assert TicketShop.available("hamlet") == 50
  end

  test "a group is never split over rows" do
    for row <- ~w(A B C D E) do
      assert reserve("lear", "club-#{row}", 8) == {:reserved, Enum.map(1..8, &"#{row}#{&1}")}
    end

    assert reserve("lear", "trio", 3) == :sold_out
    assert reserve("lear", "couple", 2) == {:reserved, ["A9", "A10"]}
  end

  # A call returns once the message to the order is saved.
  defp reserve(show, order, count) do
    Supervisorring.call(Shows, show, {:reserve, order, count})
    Enum.find(:supervisorring_messages.list(Shows, show), &(&1.to == {Orders, order})).message
  end
end
