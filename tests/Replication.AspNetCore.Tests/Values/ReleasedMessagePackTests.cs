using System.Runtime.Serialization;
using MessagePack;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>Values that release 0.5 stored with version 2 of the MessagePack package.</summary>
public sealed class ReleasedMessagePackTests : StoredJson
{
    private static readonly Dictionary<string, string> Released = File
        .ReadLines(Path.Combine(AppContext.BaseDirectory, "Values", "messagepack-0.5.txt"))
        .Select(line => line.Split(' ')).ToDictionary(words => words[0], words => words[1]);

    [Fact]
    public async Task Every_value_is_read_as_it_was_written()
    {
        Assert.Equal(Released.Keys, PackedValues.All.Select(sample => sample.Name));
        await Assert.AllAsync(PackedValues.All, async sample =>
        {
            await Store.PutBytesAsync(sample.Name, Convert.FromHexString(Released[sample.Name]));

            object? read = await sample.ReadAsync(Store);

            Assert.Equal(sample.Expected?.GetType(), read?.GetType());
            Assert.Equivalent(sample.Expected, read, strict: true);
        });
    }

    // During a rolling upgrade, the release reads what this build writes.
    [Fact]
    public Task Every_value_is_written_as_it_was() =>
        Assert.AllAsync(PackedValues.All.Where(sample => sample.IsRewritten), async sample =>
        {
            await sample.WriteAsync(Store);

            Assert.Equal(Released[sample.Name], Convert.ToHexString((await Store.GetBytesAsync(sample.Name))!));
        });

    [Fact]
    public async Task A_read_does_not_change_a_shared_default()
    {
        await Store.PutMessagePackAsync("a", new PackedValues.Profile { Home = new() { City = "Oslo" } });

        Assert.Equal("Oslo", (await Store.GetMessagePackAsync<PackedValues.Profile>("a"))?.Home.City);
        Assert.Null(PackedValues.Address.Unknown.City);
    }

    [Fact]
    public Task A_key_that_the_release_ignored_is_refused() =>
        AssertRefusedAsync<RenamedCity>("""{"City":"Oslo"}""", "[Key(\"c\")] would look for another name");

    [Fact]
    public Task A_constructor_that_the_release_matched_by_position_is_refused() =>
        AssertRefusedAsync<Positional>("[7]", "Name it like the member with key 0, 'Id'");

    [Fact]
    public Task A_union_case_that_is_not_declared_is_refused() =>
        AssertRefusedAsync<PackedValues.IShape>("[9,[1]]", "Add a [UnionTag] for each stored case");

    private async Task AssertRefusedAsync<T>(string json, string advice)
    {
        await Store.PutBytesAsync("a", MessagePackSerializer.ConvertFromJson(json));

        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => Store.GetMessagePackAsync<T>("a"));

        Assert.Contains(advice, error.Message, StringComparison.Ordinal);
    }

    [MessagePackObject(true)]
    public sealed class RenamedCity
    {
        [Key("c")]
        public string? City { get; set; }
    }

    [DataContract]
    public sealed class Positional(int identifier)
    {
        public Positional()
            : this(0)
        {
        }

        [DataMember(Order = 0)]
        public int Id { get; } = identifier;
    }
}
