using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Text.Json;
using Replication.Hosting;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Uses what the clients of a release saved. TokenFixtureWriter shows what each token stands for.</summary>
public sealed class ReleasedTokenTests : IDisposable
{
    private readonly TemporaryDirectory _root = new("replication-tokens");
    private Dictionary<string, string> _tokens = [];

    public void Dispose() => _root.Dispose();

    [Theory]
    [InlineData("9b31b873", 2)]
    [InlineData("4b21e51e", 3)]
    [InlineData("10761f4c", 4)]
    public async Task Saved_tokens_work_at_the_newest_level(string commit, int release)
    {
        string path = Path.Combine(AppContext.BaseDirectory, "Compatibility", "fixtures", "tokens", $"{commit}.tar.gz");
        using GZipStream archive = new(File.OpenRead(path), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, _root.Path, overwriteFiles: false);
        _tokens = JsonSerializer.Deserialize<Dictionary<string, string>>(
            File.ReadAllText(Path.Combine(_root.Path, ManifestName)))!;
        await using FixtureCluster cluster = new(_root.Path, day: 0.01);
        await cluster.StartAsync();
        await NewestLevel.WaitAsync(cluster.Hosts);
        ReplicaHost host = cluster.Hosts[2];

        await AssertStoreResumesAsync(host.KeyValueStore("store"));
        if (release >= 3)
        {
            LogRecord next =
                await host.ReplicatedLog("log").ReadAfterAsync(LogCursor.Parse(_tokens["cursor"])).SingleAsync();
            Assert.Equal(2, Assert.Single(next.Value.ToArray()));
        }

        if (release >= 4)
        {
            await AssertCollectionResumesAsync(
                new(host.KeyValueStore("store"), "counts/") { Outbox = host.ReplicatedLog("small-log") });
        }
    }

    private long NumberOf(string token) => long.Parse(_tokens[token], CultureInfo.InvariantCulture);

    private async Task AssertStoreResumesAsync(KeyValueStore store)
    {
        SessionToken session = SessionToken.Parse(_tokens["session"]);
        Assert.Equal(session, new SessionTokenSigner(new byte[32]).Verify(_tokens["signed session"]));
        Assert.Equal(
            NumberOf("revision") + 1, (await store.GetAsync(Key(2), ReadConsistency.Session(session))).ModRevision);
        ChangeBatch missed =
            await store.ReadChangesAsync(new(KeyRange.All) { FromRevision = NumberOf("revision") + 1 });
        Assert.Equal(Key(2), missed.Changes[0].Item.Key.ToArray());

        FencingToken fencing = FencingToken.Parse(_tokens["fencing"]);
        Assert.Equal(new ElectionLeader("ada", fencing), await store.GetLeaderAsync("leader"));
        Assert.True(await store.RevokeLeaseAsync(NumberOf("lease")));
        await using LockHandle successor = await store.CampaignAsync("leader", "bob").WaitAsync(Wait.Patience);
        Assert.True(successor.FencingToken > fencing);
    }

    private async Task AssertCollectionResumesAsync(JsonCollection<int> counts)
    {
        using CancellationTokenSource stop = new(Wait.Patience);
        Assert.Equal("b", Assert.Single((await counts.GetPageAsync(100, _tokens["page"])).Items).Id);
        JsonChange<int> change =
            await counts.WatchAsync(_tokens["watch"], stop.Token).SelectMany(batch => batch.Changes).FirstAsync();
        Assert.Equal(("b", 3), (change.Key, change.Value));
        Assert.False((await counts.ReplaceAsync("b", 9, _tokens["stale etag"])).Succeeded);
        Assert.True((await counts.ReplaceAsync("a", 9, _tokens["etag"])).Succeeded);

        Task relay = counts.RunOutboxRelayAsync(cancellationToken: stop.Token);
        LogRecord sent = await counts.Outbox!.SubscribeAsync(1, stop.Token).FirstAsync();
        Assert.Equal(("changed", "3"), (sent.Headers[OutboxEvent.TypeHeader], sent.ReadString()));
        await stop.CancelAsync();
        await relay.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }
}
