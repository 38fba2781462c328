# Provides Phoenix.PubSub for the Phoenix guide: the real library if it is in the code path, and
# otherwise a stand-in for one node, since the tests fetch nothing from Hex.
if Code.ensure_loaded?(Phoenix.PubSub) do
  {:ok, _} = Application.ensure_all_started(:phoenix_pubsub)
else
  defmodule Phoenix.PubSub do
    @moduledoc false

    @spec child_spec(name: atom()) :: Supervisor.child_spec()
    def child_spec(name: name), do: %{id: name, start: {:pg, :start_link, [name]}}

    @spec subscribe(atom(), String.t()) :: :ok
    def subscribe(name, topic), do: :pg.join(name, topic, self())

    @spec broadcast(atom(), String.t(), term()) :: :ok
    def broadcast(name, topic, message),
      do: Enum.each(:pg.get_members(name, topic), &send(&1, message))
  end
end
