using System.Text;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support.Situations;

/// <summary>What release 0.5 read back from a cluster before it stopped.</summary>
/// <param name="Level">The cluster's level. Level 2 has the formats of release 0.2, and so on.</param>
/// <param name="Content">The parts of the content that the level has.</param>
/// <param name="Tokens">A session token of each store and a cursor of each log, from after the first round.</param>
/// <param name="Resumed">What those gave at the end.</param>
internal sealed record SituationManifest(
    int Level, List<string> Content, Dictionary<string, string> Tokens, List<string> Resumed)
{
    /// <summary>Gets the content of the dormant log.</summary>
    public List<string> Dormant { get; init; } = [];

    /// <summary>Gets the content of the linked cluster.</summary>
    public List<string> Copy { get; init; } = [];

    /// <summary>Gets the roles and links of both clusters.</summary>
    public List<string> Links { get; init; } = [];
}

/// <summary>The writes and reads of a situation, which use only what its level has.</summary>
internal static class SituationData
{
    public const int Rounds = 2;
    public const string DormantLog = "dormant";

    /// <summary>The store with an active-active link.</summary>
    public const string SharedStore = "shared";

    private static readonly TimeSpan Year = TimeSpan.FromDays(365);

    public static Parts PartsOf(int level) => Parts.Values | Parts.Positions | Parts.Versions
        | (level >= 2 ? Parts.Revisions | Parts.Leases | Parts.History : 0)
        | (level >= 3 ? Parts.Streams | Parts.Cursors : 0);

    /// <summary>Adds data to every group, and changes what the previous round wrote. Rounds count from 1.</summary>
    public static Task WriteAsync(ReplicaHost host, int level, int round) => Task.WhenAll(
    [
        .. ReplicaContent.StoresOf(host).Select(store => WriteAsync(store, level, round)),
        .. ReplicaContent.LogsOf(host).Select(log => WriteAsync(log, level, round)),
    ]);

    public static async Task<Dictionary<string, string>> SaveTokensAsync(ReplicaHost host, int level)
    {
        Dictionary<string, string> tokens = [];
        foreach (IKeyValueStore store in level >= 2 ? ReplicaContent.StoresOf(host) : [])
        {
            KeyValuePage page = await store.ReadRangeAsync(new(KeyRange.All), ReadConsistency.ConsistentPrefix);
            tokens[store.Name] = $"{page.SessionToken}";
        }

        foreach (IReplicatedLog log in ReplicaContent.LogsOf(host).Where(log => log.Name != DormantLog))
        {
            tokens[log.Name] = $"{await log.SeekAsync(LogStart.End)}";
        }

        return tokens;
    }

    /// <summary>Reads with each token. Later rounds do not change the result.</summary>
    public static async Task<List<string>> ResumeAsync(ReplicaHost host, Dictionary<string, string> tokens)
    {
        List<string> lines = [];
        foreach (IKeyValueStore store in ReplicaContent.StoresOf(host).Where(store => tokens.ContainsKey(store.Name)))
        {
            ReadConsistency session = ReadConsistency.Session(SessionToken.Parse(tokens[store.Name]));
            lines.Add($"{store.Name} {await store.GetStringAsync("rounds/1", session)}");
        }

        foreach (IReplicatedLog log in ReplicaContent.LogsOf(host).Where(log => tokens.ContainsKey(log.Name)))
        {
            LogRecord next = await log.ReadAfterAsync(LogCursor.Parse(tokens[log.Name])).FirstAsync();
            lines.Add($"{log.Name} {next.Position} {next.ReadString()}");
        }

        return lines;
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static async Task WriteAsync(IKeyValueStore store, int level, int round)
    {
        if (store.Name == SharedStore)
        {
            await store.PutAsync($"rounds/{round}", $"{round}");
            await store.IncrementAsync("counters/all", round);
            return;
        }

        (await store.PutAsync(Bytes($"rounds/{round}"), Bytes($"{round}"))).EnsureCommitted();
        (await store.WriteAsync(new KeyValueBatch().Put(Bytes($"last/{round}"), new byte[] { 0, 255 })
            .Delete(Bytes($"last/{round - 1}")).Append(Bytes("appended"), Bytes($"{round}")))).EnsureCommitted();

        // This condition fails, and must fail again when the log is replayed.
        await store.CompareAndSetAsync(Bytes("appended"), Bytes("other"), Bytes("wrong"));
        if (level >= 3)
        {
            await FixtureWrites.WriteAsync(store, store.Name, round);
        }
        else if (level == 2)
        {
            long lease = (await store.GrantLeaseAsync(Year)).Id;
            (await store.CommitAsync(new KeyValueTransaction().Then(
                TxnOperation.Put($"leased/{round}", "größe", leaseId: lease),
                TxnOperation.Put($"ttl/{round}", "", Year),
                TxnOperation.Increment("counter", round)))).EnsureCommitted();
        }
    }

    private static async Task WriteAsync(IReplicatedLog log, int level, int round)
    {
        if (level >= 3)
        {
            await FixtureWrites.WriteAsync(log, log.Name, round);
            return;
        }

        foreach (string part in (string[])["a", "b", "c"])
        {
            (await log.AppendAsync(Bytes($"{log.Name} {round}{part}"))).EnsureCommitted();
        }

        (await log.TrimAsync(round)).EnsureCommitted();
    }
}
