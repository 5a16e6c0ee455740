using Replication.Grpc.Tests.Security;

namespace Replication.Grpc.Tests.Linking;

/// <summary>Gives each test two running one-node clusters that are not linked yet.</summary>
public abstract class TwoSiteTest : IAsyncLifetime
{
    protected TwoSiteTest() => (East, West) = (new(Authority), new(Authority));

    protected static byte[] Key => "k"u8.ToArray();

    private protected TestAuthority Authority { get; } = new();

    private protected Site East { get; }

    private protected Site West { get; }

    public async ValueTask InitializeAsync() => await Task.WhenAll(East.StartAsync(), West.StartAsync());

    public async ValueTask DisposeAsync()
    {
        await East.DisposeAsync();
        await West.DisposeAsync();
        Authority.Dispose();
    }

    protected void Partition() => East.Relays[0].IsFrozen = West.Relays[0].IsFrozen = true;
}
