using System.Collections.Concurrent;
using Replication.Backup;
using Replication.Hosting;
using Check = System.Func<System.Threading.Tasks.Task<string>>;

namespace Replication.Grpc.Tests.Continuity;

/// <summary>Runs each event of the table in docs/operate/continuity.md with all rows alive, and compares what
/// happens with the table's cells.</summary>
[Trait("Size", "Large")]
public sealed class ContinuityTests
{
    private static readonly Row[] AllRows =
    [
        new("Lease", rows => rows.LeaseAsync()),
        new("Key TTL", rows => rows.KeyTtlAsync()),
        new("Watch", rows => rows.WatchAsync()),
        new("Log subscription", rows => rows.SubscriptionAsync()),
        new("Log consumer", rows => rows.ConsumerAsync()),
        new("Session token", rows => rows.SessionTokenAsync()),
        new("Lock", rows => rows.LockAsync()),
        new("Catalog entry", rows => rows.CatalogEntryAsync()),
        new("Link", rows => rows.LinkAsync(), IsCopy: true),
        new("Backup chain", rows => rows.BackupChainAsync(), IsCopy: true),
    ];

    private static readonly Dictionary<string, Column> Columns = new()
    {
        ["Full restart"] = new(RestartAsync),
        ["Long quorum loss"] = new(LoseQuorumAsync, Nodes: 2),
        ["All nodes replaced"] = new(scene => scene.Primary.ReplaceOnlyNodeAsync()),
        ["Switchover"] = new(scene => scene.PromoteAsync(links => links.SwitchoverAsync(Scene.Link))),
        ["Failover"] = new(FailOverAsync, Cut: scene => scene.OnStandbyAsync(links => links.PauseAsync(Scene.Link))),
        ["Second failover"] = new(FailOverAsync, Cut: FailOverAsync),
        ["Restore"] = new(AfterCopy(scene => scene.Primary.RestoreAsync(scene.Backups))),
        ["Quorum recovery"] =
            new(AfterCopy(scene => scene.Primary.RecoverFromAsync(3)), scene => scene.Primary.StopAsync(3), Nodes: 3),
        ["Delete and recreate"] = new(RecreateAsync),
    };

    // A column mostly waits for elections and retries, so several run at once.
    [Fact]
    public async Task Everything_continues_or_fails_as_the_manual_says()
    {
        ConcurrentQueue<string> failures = new();
        ParallelOptions options = new() { MaxDegreeOfParallelism = 5 };
        await Parallel.ForEachAsync(Columns.Keys, options, async (name, _) =>
        {
            if (await Record.ExceptionAsync(() => RunAsync(name)) is { } error)
            {
                failures.Enqueue($"{name}: {error}");
            }
        });
        Assert.True(failures.IsEmpty, string.Join('\n', failures));
    }

    private static async Task RunAsync(string name)
    {
        Column column = Columns[name];
        await using Scene scene = new(column.Nodes);
        await scene.StartAsync();
        Dictionary<Row, List<Check>> checks = AllRows.ToDictionary(row => row, _ => new List<Check>());
        await BeginAsync(isCopy: false, isRecent: false);
        await scene.PassAsync(Rows.Age, () => Scene.RetryAsync(() => scene.Store.GetStringAsync("any")));
        await BeginAsync(isCopy: true, isRecent: false);
        await (column.Cut?.Invoke(scene) ?? Task.CompletedTask);
        await BeginAsync(isCopy: false, isRecent: true);

        await column.Happen(scene);

        // Passes every lost revision and position, so that only a history check can notice the loss.
        for (int i = 0; i < 30; i++)
        {
            await Scene.RetryAsync(() => scene.Store.PutAsync("filler", "v"));
            await Scene.RetryAsync(() => scene.Log.AppendStringAsync("filler"));
        }

        List<string> observed = [];
        foreach (Row row in AllRows)
        {
            string[] outcomes = await Task.WhenAll(checks[row].Select(OutcomeOfAsync));
            observed.Add($"{row.Name}: {string.Join(" / ", outcomes.Distinct())}");
        }

        string[] documented = ReadColumn(name);
        Assert.True(
            documented.ToHashSet().SetEquals(observed),
            $"The manual says [{string.Join("; ", documented.Except(observed))}], but the test saw "
            + $"[{string.Join("; ", observed.Except(documented))}].");

        async Task BeginAsync(bool isCopy, bool isRecent)
        {
            foreach (Row row in AllRows.Where(row => row.IsCopy == isCopy))
            {
                checks[row].Add(await row.Begin(new Rows(scene, isRecent)));
            }
        }
    }

    private static async Task<string> OutcomeOfAsync(Check check)
    {
        try
        {
            return await check().WaitAsync(2 * Wait.Patience);
        }
        catch (KeyValueStoreException error)
        {
            return $"`{error.Error}`";
        }
        catch (BackupException error)
        {
            return $"`{error.Error}`";
        }
    }

    private static string[] ReadColumn(string name)
    {
        string[][] table =
        [
            .. File.ReadLines(Path.Combine(AppContext.BaseDirectory, "continuity.md"))
                .SkipWhile(line => !line.StartsWith('|')).TakeWhile(line => line.StartsWith('|'))
                .Select(line => line.Split('|', StringSplitOptions.TrimEntries)[1..^1]),
        ];
        Assert.Equal(Columns.Keys, table[0][1..]);
        return Array.ConvertAll(table[2..], cells => $"{cells[0]}: {cells[Array.IndexOf(table[0], name)]}");
    }

    // The standby then has the writes that the primary is about to lose.
    private static Func<Scene, Task> AfterCopy(Func<Scene, Task> happen) => async scene =>
    {
        await scene.CopyAsync();
        await happen(scene);
    };

    private static async Task RestartAsync(Scene scene)
    {
        await scene.Primary.StopAllAsync();
        await scene.Primary.StartAsync();
    }

    private static async Task LoseQuorumAsync(Scene scene)
    {
        await scene.Primary.StopAsync(2);
        await scene.PassAsync(TimeSpan.FromSeconds(10), () => Task.Delay(5));
        scene.Skip(2 * Rows.Ttl);
        await scene.Primary.StartAsync();
    }

    private static async Task FailOverAsync(Scene scene)
    {
        await scene.Primary.StopAllAsync();
        await scene.PromoteAsync(links => links.FailoverAsync(Scene.Link));
    }

    private static async Task RecreateAsync(Scene scene)
    {
        ReplicationClient client = scene.Primary.Client;
        foreach (StoreInfo group in (await client.ListStoresAsync()).Where(group => group.IsInCatalog))
        {
            await client.DeleteStoreAsync(group.Name);
            await client.CreateStoreAsync(group.Name, group.Kind);
        }
    }

    /// <summary>A row. One that copies the data begins once, after the old things of the others.</summary>
    private sealed record Row(string Name, Func<Rows, Task<Check>> Begin, bool IsCopy = false);

    /// <summary>An event. What is written after its cut does not reach the copy that it keeps.</summary>
    private sealed record Column(Func<Scene, Task> Happen, Func<Scene, Task>? Cut = null, int Nodes = 1);
}
