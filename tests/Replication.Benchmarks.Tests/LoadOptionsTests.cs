using Replication.Load;
using Replication.Load.Measuring;

namespace Replication.Benchmarks.Tests;

public class LoadOptionsTests
{
    [Fact]
    public void Lists_are_read_in_their_order()
    {
        LoadOptions options = LoadOptions.Parse(
            ["--operations", "follower-get,put", "--value-size", "16,1024", "--clients", "4x64,1"]);

        Assert.Equal([StoreCall.FollowerGet, StoreCall.Put], options.Operations);
        Assert.Equal([16, 1024], options.ValueBytes);
        Assert.Equal(["4x64", "1"], options.Clients.Select(shape => $"{shape}"));
    }

    [Theory]
    [InlineData("--value-size", "16,7")]
    [InlineData("--operations", "put,sort")]
    [InlineData("--systems", "replication,mongodb")]
    [InlineData("--groups", "0")]
    [InlineData("--lease-duration", "1001")]
    public void A_bad_value_is_named(string option, string value)
    {
        FormatException error = Assert.Throws<FormatException>(() => LoadOptions.Parse([option, value]));

        Assert.Contains(option, error.Message, StringComparison.Ordinal);
        Assert.Contains(value.Split(',')[^1], error.Message, StringComparison.Ordinal);
    }
}
