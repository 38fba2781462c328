defmodule Chaos.CountersTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture, only: [findings: 2]

  defp span(to, values, in_doubt) do
    replies = for value <- values, do: {:call, value}
    [%{type: :span, id: 1, from: 10, to: to, replies: replies, in_doubt: in_doubt}]
  end

  defp increment(reply, fields \\ []),
    do: Enum.into(fields, %{type: :increment, id: {Tills, 1}, reply: reply, flaw: :sound})

  defp reading(value), do: %{type: :reading, id: {Tills, 1}, to: value}
  defp texts(class \\ :newcomers, records), do: Enum.map(findings(class, records), & &1.text)

  test "an acknowledged increment counts once, and a failed one at most once" do
    for class <- [:newcomers, :crashes] do
      assert texts(class, span(13, [11, 12], 1)) == []
      assert texts(class, span(9, [], 0)) == ["A child has lost its state."]
      assert texts(class, span(11, [1, 11], 0)) == ["A child has answered without its state."]
      assert texts(class, span(11, [11, 12], 0)) == ["An update was lost."]
      assert texts(class, span(12, [11, 11], 0)) == ["An update was lost."]
      assert texts(class, span(14, [11, 12], 1)) == ["A call counted twice."]
      assert texts(class, span(14, [11, 12], :any)) == []
    end
  end

  test "a release fails only the calls through a member that has left, and refusals do not count" do
    failed = &increment({:failed, :timeout}, has_left?: &1)
    refused = increment({:error, {:bad_request, :increment}}, flaw: :lacks_request)

    assert texts([increment(1), failed.(true), reading(2), increment(3), reading(3)]) == []
    assert texts([failed.(false)]) == ["A release has failed a call to a server."]
    assert texts([increment(1), refused, reading(2)]) == ["A call counted twice."]
    assert texts([increment(1), increment(2), reading(1)]) == ["An update was lost."]
  end

  test "no class stalls, and only a signal ends a resident or a pod" do
    halt = &%{type: :halt, member: &1, status: &2}
    stop = %{type: :event, event: :stop, members: [:e]}
    stall = %{type: :stall, rule: :progress, what: "it settles"}

    for class <- [:newcomers, :crashes, :deploys] do
      assert texts(class, [stall]) == ["It never came true that it settles."]
      assert texts(class, [halt.(:e, 0)]) == ["A member exited by itself."]
      assert texts(class, [stop, halt.(:e, 0)]) == []
      assert texts(class, [stop, halt.(:e, 1)]) == ["A graceful stop ended with an error status."]
    end

    assert texts(:crashes, [halt.(:u, 139)]) == []
  end
end
