# An operator who is paged finds the alert, the cause and the metric in the manual.
defmodule MonitoringTest do
  use ExUnit.Case, async: true

  @root Path.expand("../../../..", __DIR__)
  @runbook "guides/operate/runbook.md"

  test "the runbook has a row for each alert, and for no other" do
    alerts = names("priv/monitoring/alerts.yml", ~r/- alert: (\w+)/)
    assert "NotServing" in alerts
    cells = names(@runbook, ~r/^\| [^|]*\|([^|\n]*)\|[^|\n]*\|$/m)
    listed = for cell <- cells, [_, alert] <- Regex.scan(~r/`([A-Z]\w+)`/, cell), do: alert
    assert Enum.sort(listed) == alerts
  end

  test "the runbook lists each cause of the verdict" do
    problem = ~r/\b(?:not_serving|degraded|routine)\(\s*"(\w+)"|"(low_\w+)"/
    causes = names("cnode/api/health/health.cpp", problem)
    assert "slow_disk" in causes
    assert causes -- in_tables(@runbook) == []
  end

  test "the reference lists each metric" do
    metrics = names("cnode/api/http/metrics.cpp", ~r/"supervisorring_(\w+)"/)
    assert "health" in metrics
    assert metrics -- in_tables("guides/reference/metrics.md") == []
  end

  # Returns the names in the first column of the page's tables.
  defp in_tables(page) do
    for cell <- names(page, ~r/^\| ([^|]*)/m), [_, name] <- Regex.scan(~r/`(\w+)`/, cell), do: name
  end

  defp names(file, pattern) do
    text = File.read!(Path.join(@root, file))
    pattern |> Regex.scan(text) |> Enum.map(&List.last/1) |> Enum.uniq() |> Enum.sort()
  end
end
