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
}
