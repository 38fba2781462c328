defmodule TwinItem do
  defstruct [:phase, :price, :tags]
end

defmodule TwinShop do
  @moduledoc "Random states for the class Shop of twin_worker.cpp, each from a seed."

  defstruct [:visits, :total, :owners, :items, :pair, :limits, :seen, :opened, :due, :rest]

  @doc "Returns a state that the class has to load."
  def valid(seed) do
    :rand.seed(:exsss, seed)

    %TwinShop{
      visits: integer(62),
      total: pick([integer(53), float()]),
      owners: Map.new([{0, owner()} | some(40, fn -> {integer(62), owner()} end)]),
      items: [item() | some(4, &item/0)],
      pair: [pick(0..255), pick(0..255)],
      limits: Enum.take_random([wait: integer(40), ratio: pick([3, 1.0, 0.25])], pick(0..2)),
      seen: DateTime.truncate(time(52), pick([:second, :millisecond, :microsecond])),
      opened: time(57) |> DateTime.to_naive() |> NaiveDateTime.truncate(:second),
      due: pick([nil, :undefined, DateTime.to_date(time(57))]),
      rest: term(3)
    }
  end

  @doc "Returns a state that the class cannot hold, and the path that its refusal has to name."
  def lossy(seed) do
    shop = valid(seed)
    first = fn change -> update_in(shop.items, &List.update_at(&1, 0, change)) end

    # Beside all declared fields, an unknown one would be kept.
    renamed = %{name: "Ann", admin?: false, phone: term(1)}

    flaws = [
      {put_in(shop.owners[0], renamed), "owners[0].phone: "},
      {put_in(shop.owners[0][:__struct__], URI), "owners[0].__struct__: "},
      {put_in(shop.owners[0].name, nil), "owners[0].name: "},
      {first.(&Map.put(&1, "note", term(1))), ~s(items[0][<<"note">>]: )},
      {first.(&%{&1 | phase: :lost}), "items[0].phase: "},
      {first.(&%{&1 | tags: MapSet.new([1])}), "items[0].tags[1]: "},
      {%{shop | total: 2 ** 53 + 1}, "total: "},
      {%{shop | visits: 2 ** 63}, "visits: "},
      {%{shop | pair: [1, 2, 3]}, "pair: "},
      {%{shop | limits: [ratio: 19.99]}, "limits.ratio: "},
      {%{shop | limits: [wait: 1, wait: 2, ratio: 1.0]}, "limits: "},
      {put_in(shop.seen.time_zone, "Europe/Paris"), "seen: "},
      {%{shop | seen: ~U[9999-01-01 00:00:00Z]}, "seen: "},
      {put_in(shop.opened.microsecond, {1, 6}), "opened.microsecond: "},
      {Map.put(shop, :__version__, 1), "__version__: "}
    ]

    Enum.at(flaws, rem(seed, length(flaws)))
  end

  @doc "Returns a valid state in which one part, at any depth, is replaced by any term."
  def mutant(seed), do: mutate(valid(seed))

  @doc "Does what Shop::visit() does."
  def visit(shop) do
    gift = %TwinItem{phase: :paid, price: 0.5, tags: Map.put(MapSet.new([:gift]), :version, 2)}
    owners = Map.new(shop.owners, fn {id, owner} -> {id, %{owner | name: owner.name <> "!"}} end)
    %{shop | visits: shop.visits + 1, items: [gift | shop.items], owners: owners}
  end

  defp mutate(map) when map_size(map) > 0, do: Map.update!(map, pick(Map.keys(map)), &descend/1)
  defp mutate([_ | _] = list), do: List.update_at(list, pick(1..length(list)) - 1, &descend/1)
  defp mutate({key, value}), do: {key, descend(value)}
  defp mutate(_leaf), do: term(0)

  defp descend(part), do: if(pick(1..4) == 1, do: term(1), else: mutate(part))

  defp owner do
    email = pick([[], [email: nil], [email: :undefined], [email: bytes()]])
    Map.new([name: bytes(), admin?: pick([true, false])] ++ email)
  end

  # Elixir's releases differ in the field `version` of a MapSet.
  defp item do
    tags = MapSet.new(some(3, fn -> pick([:a, :b, nil, :é]) end))
    tags = pick([tags, Map.delete(tags, :version), Map.put(tags, :version, 2)])
    %TwinItem{phase: pick([:new, :paid]), price: pick([integer(62), float()]), tags: tags}
  end

  defp term(0), do: pick([nil, true, pick(0..9), integer(60), integer(90), float(), bytes()])

  defp term(depth) do
    parts = some(3, fn -> term(depth - 1) end)
    pick([term(0), <<1::3>>, parts, List.to_tuple(parts), Map.new(parts, &{&1, term(0)})])
  end

  defp time(bits), do: DateTime.from_unix!(integer(bits), :microsecond)
  defp integer(bits), do: :rand.uniform(2 ** (bits + 1)) - 2 ** bits
  defp float, do: pick([0.0, 2.0, :rand.normal() * 10.0 ** pick(-300..300)])
  defp bytes, do: :rand.bytes(pick(0..5))
  defp some(most, make), do: Enum.take(Stream.repeatedly(make), pick(0..most))
  defp pick(choices), do: Enum.random(choices)
end
