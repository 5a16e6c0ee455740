using Replication.Federation.Databases;

namespace Replication.Federation.Tests.Databases;

public sealed class ServerRoleTests
{
    [Theory]
    [InlineData("bounded:2s", 2, ReadLevel.BoundedStaleness)]
    [InlineData("bounded:2s", 3, null)]
    [InlineData("bounded:2s", null, null)]
    [InlineData("bounded:2s,prefix", 3, ReadLevel.ConsistentPrefix)]
    [InlineData("linearizable,bounded:2s,bounded:5s", 3, ReadLevel.BoundedStaleness)]
    [InlineData("eventual", null, ReadLevel.ConsistentPrefix)]
    public void A_measured_copy_serves_only_a_proven_bound(string levels, int? seconds, ReadLevel? expected)
    {
        ServerRole role = new(ScanSupport.Forward, configuredAsCopy: false, isMeasured: true);
        TimeSpan? staleness = seconds * TimeSpan.FromSeconds(1);

        if (expected is null)
        {
            Assert.Equal(StoreError.TooStale, Assert.Throws<KeyValueStoreException>(() => Serve()).Error);
        }
        else
        {
            Assert.Equal(expected, Serve());
        }

        ReadLevel Serve() => role.Served(ReadConsistency.Parse(levels), isPrimary: false, staleness);
    }
}
