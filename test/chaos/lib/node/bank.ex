defmodule Chaos.Bank do
  @moduledoc """
  An account that pays others by saved messages, and sets a timer for each payment. A payment is a
  unique value, which also names its payer and its payee. `bank.h` is the twin on C nodes.

  Each account also keeps a journal in rows, with the amount by which each payment has changed its
  balance. The rows themselves give the next number, so one that is lost or stale leaves a trace.

  A voucher is an account that pays the till once, and is then removed from outside. The witness
  notes each such payment that was acknowledged.

  Payments stay within a branch of eight accounts. Scenarios have several branches, so that some
  accounts are not used while a member is away.
  """
  use Supervisorring.Server
  alias Chaos.{Await, Cluster, Journal}
  alias Supervisorring.Server

  @accounts 8
  @branches 8
  @values 2 ** 56
  @till 8
  @witness 9
  @pending_ms 60_000

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(plan[:bank], do: [Bank], else: [])

  @doc "Returns the payer and the payee."
  @spec parties(integer()) :: {integer(), integer()}
  def parties(value) do
    branch = div(value, @values)
    {id(branch, rem(value, @accounts)), id(branch, rem(div(value, @accounts), @accounts))}
  end

  @doc "Returns ids that sort between the accounts of each branch but the first."
  @spec unused_ids() :: [integer()]
  def unused_ids,
    do: for(branch <- @branches..500, number <- 0..(@accounts - 1), do: id(branch, number))

  defp id(0, number), do: number
  defp id(branch, number), do: 1000 * (number + 1) + branch
  defp branches(plan), do: if(plan[:scenarios], do: 0..(@branches - 1), else: 0..0)

  @doc "Makes a payment, which may or may not count."
  @spec pay(map()) :: term()
  def pay(plan) do
    value = Enum.random(branches(plan)) * @values + :rand.uniform(@values - 1)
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
    for _bank <- supervisors(plan), do: Journal.record(:bank, accounts: read(plan, member))
    :ok
  end

  @spec read(map(), atom()) :: [map()]
  def read(plan, member) do
    Await.until("the bank has nothing pending", fn ->
      Cluster.call(member, __MODULE__, :settled_accounts, [branches(plan)], @pending_ms)
    end)
  end

  @doc "Runs on the member. A payment that is still under way makes the two readings differ."
  @spec settled_accounts(Range.t()) :: {:ok, [map()]}
  def settled_accounts(branches) do
    own = for branch <- branches, number <- 0..(@accounts - 1), do: id(branch, number)
    ids = own ++ [@till, @witness]
    read = fn -> Enum.map(ids, &Supervisorring.call(Bank, &1, :read)) end

    is_empty = fn ->
      [till, witness] = Enum.map([@till, @witness], &Supervisorring.call(Bank, &1, :read))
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
    book(-value)
    {:reply, :ok, add(account, :paid, value)}
  end

  def handle_call(:read, _from, account),
    do: {:reply, Map.put(account, :journal, Server.rows(:journal)), account}

  def handle_cast({:credit, value}, account) do
    book(value)
    {:noreply, add(account, :credited, value)}
  end

  def handle_info({:fire, value}, account), do: {:noreply, add(account, :fired, value)}

  defp book(amount) do
    case Server.rows(:journal, last: 1) do
      [] -> Server.put_row(:journal, 1, amount)
      [{last, _amount}] -> Server.put_row(:journal, last + 1, amount)
    end
  end

  defp add(account, key, value), do: Map.update!(account, key, &(&1 ++ [value]))
end
