defmodule Chaos.Bank do
  @moduledoc """
  An account that pays others by saved messages, and sets a timer for each payment. A payment is a
  unique value, which also names its payer and its payee. `bank.h` is the twin on C nodes.

  A voucher is an account that pays the till once, and is then removed from outside. The witness
  notes each such payment that was acknowledged.
  """
  use Supervisorring.Server
  alias Chaos.{Await, Cluster, Journal}
  alias Supervisorring.Server

  @accounts 8
  @till 8
  @witness 9
  @pending_ms 60_000

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(plan[:bank], do: [Bank], else: [])

  @doc "Returns the payer and the payee."
  @spec parties(integer()) :: {integer(), integer()}
  def parties(value), do: {rem(value, @accounts), rem(div(value, @accounts), @accounts)}

  @doc "Makes a payment, which may or may not count."
  @spec pay() :: term()
  def pay do
    value = :rand.uniform(2 ** 56)
    {payer, payee} = parties(value)
    Supervisorring.call(Bank, payer, {:pay, payee, value})
    if payer == payee, do: spend_voucher(value)
  catch
    :exit, reason -> reason
  end

  defp spend_voucher(value) do
    Supervisorring.call(Bank, value, {:pay, @till, value})
    Supervisorring.cast(Bank, @witness, {:credit, value})
    Supervisorring.remove_child(Bank, value)
  end

  @doc "Records the accounts once nothing is pending."
  @spec audit(map(), atom()) :: :ok
  def audit(plan, member) do
    for _bank <- supervisors(plan) do
      read = fn -> Cluster.call(member, __MODULE__, :settled_accounts, [], @pending_ms) end
      Journal.record(:bank, accounts: Await.until("the bank has nothing pending", read))
    end

    :ok
  end

  @doc "Runs on the member. A payment that is still under way makes the two readings differ."
  @spec settled_accounts() :: {:ok, [map()]}
  def settled_accounts do
    ids = Enum.to_list(0..@witness)
    read = fn -> Enum.map(ids, &Supervisorring.call(Bank, &1, :read)) end

    is_empty = fn ->
      [till, witness] = Enum.take(read.(), -2)
      senders = ids ++ (witness.credited -- till.credited)
      Enum.all?(senders, &(:supervisorring_messages.list(Bank, &1) == []))
    end

    Enum.find_value(Stream.interval(200), fn _ ->
      accounts = is_empty.() && read.()
      accounts && is_empty.() && accounts == read.() && {:ok, accounts}
    end)
  end

  def init(_id), do: {:ok, %{paid: [], credited: [], fired: []}}

  def handle_call({:pay, payee, value}, _from, account) do
    Server.tell(Bank, payee, {:credit, value})
    Server.schedule(value, {:fire, value}, after: rem(value, 4000))
    {:reply, :ok, add(account, :paid, value)}
  end

  def handle_call(:read, _from, account), do: {:reply, account, account}
  def handle_cast({:credit, value}, account), do: {:noreply, add(account, :credited, value)}
  def handle_info({:fire, value}, account), do: {:noreply, add(account, :fired, value)}

  defp add(account, key, value), do: Map.update!(account, key, &(&1 ++ [value]))
end
