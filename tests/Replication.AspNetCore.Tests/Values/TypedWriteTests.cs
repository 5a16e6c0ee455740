using System.Text.Json.Serialization;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>Every typed write is checked before it is sent.</summary>
public sealed class TypedWriteTests : StoredJson
{
    private static readonly Basket Owned = new() { Owner = "ada" };

    [Fact]
    public async Task Items_values_and_events_are_checked()
    {
        JsonCollection<Basket> baskets = Items<Basket>();
        await baskets.AddAsync("1", []);
        Func<Task>[] writes =
        [
            () => baskets.AddAsync("2", Owned),
            () => baskets.UpsertAsync("1", Owned),
            () => baskets.ReplaceAsync("1", Owned, "*"),
            () => baskets.UpdateAsync("1", _ => Owned),
            () => baskets.TransactAsync(tx =>
            {
                tx.Upsert(baskets, "1", Owned);
                return Task.FromResult(tx.Commit());
            }),
            () => Task.FromResult(OutboxEvent.Create("filled", Owned)),
            () => Store.PutJsonAsync("c/1", Owned),
            () => Store.UpdateJsonAsync<Basket>("c/1", _ => Owned),
            () => Store.CommitAsync(new KeyValueTransaction().ThenPutJson("c/1", Owned)).AsTask(),
            () => Store.PutMessagePackAsync("c/1", Owned),
        ];

        foreach (Func<Task> write in writes)
        {
            await AssertRefusedAsync<NotSupportedException>("Basket.Owner", write);
        }
    }

    [Fact]
    public async Task A_cleared_value_stays_cleared_beside_unknown_members() => Assert.Equal(
        "{'wantsMail':false,'x':1}",
        await UpdateAsync<Profile>("{'wantsMail':true,'x':1}", profile => profile with { WantsMail = false }));

    [Fact]
    public async Task MessagePack_compares_data_and_types()
    {
        Dictionary<string, object> bag = new() { ["n"] = 1, ["id"] = Guid.NewGuid(), ["payment"] = new Payment(1) };
        await Store.PutMessagePackAsync("a", bag);
        await Store.PutMessagePackAsync("a", new { Ids = new HashSet<int> { 2, 1 }, At = DateTimeOffset.Now });
        await Store.PutMessagePackAsync<IReadOnlyList<DayOfWeek>>("a", [DayOfWeek.Friday]);

        Assert.Equal([DayOfWeek.Friday], await Store.GetMessagePackAsync<DayOfWeek[]>("a") ?? []);
        await AssertRefusedAsync<NotSupportedException>(
            "Refund", () => Store.PutMessagePackAsync<Payment>("c/1", new Refund(1)));
        await AssertRefusedAsync<NotSupportedException>(
            "Refund", () => Store.PutMessagePackAsync("c/1", (1, (Payment)new Refund(1))));
    }

    public sealed class Basket : List<string>
    {
        public string? Owner { get; set; }
    }

    public record Payment(int Amount);

    public sealed record Refund(int Amount) : Payment(Amount);

    private sealed record Profile
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool WantsMail { get; init; } = true;
    }
}
