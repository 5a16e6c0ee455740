using BenchmarkDotNet.Attributes;
using Replication.Values;

namespace Replication.Benchmarks;

/// <summary>What it costs to check an item by reading it back: the difference between the two methods.</summary>
[MemoryDiagnoser]
public class TypedWriteBenchmarks
{
    private readonly JsonContract _contract = JsonContract.Of(ValueFormats.Json<Order>());
    private Order _order = null!;

    /// <summary>Gets or sets the least size of the order's JSON.</summary>
    [Params(1_000, 100_000)]
    public int Bytes { get; set; }

    [GlobalSetup]
    public void CreateOrder()
    {
        _order = new(Guid.NewGuid(), "ada@example.com", DateTimeOffset.UtcNow, new("1 High Street", "London"), []);
        while (Serialize().Length < Bytes)
        {
            int number = _order.Lines.Count;
            _order.Lines.Add(new($"SKU-{number:D6}", $"Green tea from lot {number}, in a tin of 100 g", 2, 12.5m));
        }
    }

    [Benchmark(Baseline = true)]
    public byte[] Serialize() => _contract.Serialize(_order);

    [Benchmark]
    public byte[] SerializeAndCheck() => _contract.Write(_order, ValueUse.Item);

    private sealed record Order(Guid Id, string Customer, DateTimeOffset PlacedAt, Address Address, List<Line> Lines);

    private sealed record Address(string Street, string City);

    private sealed record Line(string Sku, string Title, int Quantity, decimal Price);
}
