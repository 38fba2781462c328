# Makes crdtex-elixir1.14.txt: what Crdtex does with random changes on three replicas.
#
#     elixir -pa EBIN_OF_CRDTEX test/compat/golden/crdtex.exs \
#       > test/compat/golden/crdtex-elixir1.14.txt
#
# One Erlang term a line: {update, Payload, Context | none, Actor, Operation, Result},
# {merge, A, B, Result} or {value, Payload, Result}. Result is `crash` where Crdtex raises. In an
# operation on a map, the payload of a new field stands where Crdtex has a function that makes it.
defmodule Golden do
  alias Crdtex.{Set, Counter, Flag, Reg}

  def print(term), do: IO.puts(:io_lib.format("~0tp.", [term]))
  def pick(many), do: Enum.random(many)

  def run(fun) do
    fun.()
  rescue
    _ -> :crash
  end

  # With functions, as Crdtex wants them.
  def real({:update, ops}) when is_list(ops), do: {:update, Enum.map(ops, &real_part/1)}
  def real(op), do: op
  def real_part({:update, name, op, new}), do: {:update, name, real(op), fn -> new end}
  def real_part({:update, name, op}), do: {:update, name, real(op)}
  def real_part(op), do: real(op)

  def op(Set), do: pick([{:add, pick(1..4)}, {:add, pick(1..4)}, {:remove, pick(1..4)},
                         {:add_all, [1, :x]}, {:remove_all, [1, 2]}, {:update, [{:add, 5}, {:remove, 1}]}])
  def op(Counter), do: pick([:increment, :decrement, {:increment, 3}, {:decrement, 2}, {:increment, -1}])
  def op(Flag), do: pick([:enable, :enable, :disable])
  def op(Reg), do: {:assign, pick([:a, "b", 1]), pick(0..20)}
  def op(Crdtex.Map) do
    {name, module} = pick(s: Set, c: Counter, f: Flag, r: Reg, m: Crdtex.Map)
    case :rand.uniform(5) do
      1 -> {:update, [{:remove, name}]}
      2 -> {:update, [{:update, name, op(module)}]}
      _ -> {:update, [{:update, name, op(module), module.new()}]}
    end
  end

  # A counter alone is changed by a dot only.
  def writer(Counter, payload, actor), do: {actor, Crdtex.Vclock.get_counter(payload.vclock, actor) + 1}
  def writer(_, _, actor), do: actor

  def update(module, payload, context, actor) do
    op = op(module)
    result = run(fn -> Crdtex.update(payload, context, writer(module, payload, actor), real(op)) end)
    print({:update, payload, context || :none, actor, op, result})
    case result do
      {:ok, new} -> new
      _ -> payload
    end
  end

  def merge(a, b) do
    result = run(fn -> Crdtex.merge(a, b) end)
    print({:merge, a, b, result})
    if result == :crash, do: a, else: result
  end

  def live(module, steps) do
    start = for actor <- [:a, :b, :c], into: %{}, do: {actor, module.new()}
    Enum.reduce(1..steps, start, fn _, all ->
      {me, other} = {pick([:a, :b, :c]), pick([:a, :b, :c])}
      new =
        case :rand.uniform(7) do
          n when n <= 4 -> update(module, all[me], nil, me)
          5 when module in [Set, Flag, Crdtex.Map] -> update(module, all[me], all[other].vclock, me)
          _ -> if me == other, do: all[me], else: merge(all[me], all[other])
        end
      if :rand.uniform(5) == 1, do: print({:value, new, run(fn -> Crdtex.value(new) end)})
      %{all | me => new}
    end)
  end
end

:rand.seed(:exsss, 1)
for {module, steps} <- [{Crdtex.Set, 90}, {Crdtex.Counter, 50}, {Crdtex.Flag, 50}, {Crdtex.Reg, 30}, {Crdtex.Map, 25}, {Crdtex.Map, 25}, {Crdtex.Map, 25}, {Crdtex.Map, 25}, {Crdtex.Map, 25}],
    do: Golden.live(module, steps)
