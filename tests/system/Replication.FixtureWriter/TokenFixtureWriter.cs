using System.Text.Json;
using Replication.Faster.Tests.Compatibility;
using Replication.Hosting;
using Replication.Raft.Primitives;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

namespace Replication.FixtureWriter;

/// <summary>Writes the fixture of ReleasedTokenTests: a cluster, and each kind of text that its clients may have saved.
/// It needs release 0.2 or later.</summary>
internal static class TokenFixtureWriter
{
    public static async Task WriteAsync(string output)
    {
        await using FixtureCluster cluster = new(output, day: 0);
        ClusterMember[] members =
            [.. Nodes.Select(node => new ClusterMember(node, new($"http://127.0.0.1:700{node}")))];
        foreach (NodeId node in Nodes)
        {
            DataDirectory.Initialize(cluster.FilesOf(node), ClusterId, node, members, Guid.NewGuid());
        }

        await cluster.StartAsync();
        ReplicaHost host = cluster.Hosts[0];
        KeyValueStore store = host.KeyValueStore("store");
        await cluster.WriteAsync("store", 1, bytes: 1);
        await Wait.UntilAsync(async () => (await store.GetAsync(Key(1))).Revision > 0);

        // The leader never resigns.
        LockHandle leader = await store.CampaignAsync("leader", "ada", TimeSpan.FromDays(1));
        KeyValueReadResult read = await store.GetAsync(Key(1));
        Dictionary<string, string> tokens = new()
        {
            ["session"] = $"{read.SessionToken}",
            ["signed session"] = new SessionTokenSigner(new byte[32]).Sign(read.SessionToken),
            ["revision"] = $"{read.Revision}",
            ["lease"] = $"{leader.LeaseId}",
            ["fencing"] = $"{leader.FencingToken}",
        };
        await cluster.WriteAsync("store", 2, bytes: 1);
#if STREAMS
        await cluster.WriteAsync("log", 1, bytes: 1);
        await Wait.UntilAsync(async () => (await host.ReplicatedLog("log").GetInfoAsync()).HistoryId != 0);
        tokens["cursor"] = $"{await host.ReplicatedLog("log").SeekAsync(LogStart.End)}";
        await cluster.WriteAsync("log", 2, bytes: 1);
#endif
#if COLLECTIONS
        JsonCollection<int> counts = new(store, "counts/") { Outbox = host.ReplicatedLog("small-log") };
        await counts.AddAsync("a", 1);
        await counts.AddAsync("b", 2);
        tokens["etag"] = (await counts.GetAsync("a"))!.ETag;
        tokens["stale etag"] = (await counts.GetAsync("b"))!.ETag;
        tokens["page"] = (await counts.GetPageAsync(1)).ContinuationToken!;
        tokens["watch"] = (await counts.WatchAsync().FirstAsync()).ContinuationToken;

        // No relay runs, so the event stays in the outbox.
        await counts.UpdateAsync("b", count => count + 1, count => [OutboxEvent.Create("changed", count)]);
#endif
        File.WriteAllText(Path.Combine(output, ManifestName), JsonSerializer.Serialize(tokens));
    }
}
