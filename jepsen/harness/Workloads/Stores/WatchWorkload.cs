using System.Collections.Concurrent;
using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>Half of the clients write. The others watch a key or a prefix, from now or from a past revision.</summary>
internal sealed class WatchWorkload : StoreWorkload
{
    private const int MeanStepsPerWatch = 100;
    private readonly ConcurrentDictionary<WorkloadClient, RecordedWatch> _watches = [];
    private long _lastId;

    public override string Model => "store-watches";

    public override async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        // Both roles get pinned and unpinned clients.
        if (client.Number % 4 >= 2)
        {
            await WriteSharedAsync(client, null, cancellationToken);
            return;
        }

        RecordedWatch watch = _watches.GetOrAdd(client, Start);
        bool hasBatch = await watch.ReadAsync(client, cancellationToken);
        if (watch.Revision is null || (hasBatch && client.Random.Next(0, MeanStepsPerWatch) == 0))
        {
            _watches.TryRemove(client, out _);
            await watch.DisposeAsync();
        }
        else if (hasBatch)
        {
            await CatchUpAsync(client, watch, RecentPosition(client.Random).Revision, cancellationToken);
        }
    }

    /// <summary>Requires every open watch to reach the last revision.</summary>
    public override async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        KeyValuePage? last = await ScanAsync(client, AllKeys, ReadConsistency.Linearizable, null, cancellationToken);
        foreach ((WorkloadClient owner, RecordedWatch watch) in _watches)
        {
            if (last is not null && await CatchUpAsync(client, watch, last.Revision, cancellationToken))
            {
                _watches.TryRemove(owner, out _);
                await watch.DisposeAsync();
            }
        }

        await base.ReadAllAsync(client, cancellationToken);
    }

    public override Verdict Coverage(History history)
    {
        int moved = history.Operations.Where(operation => operation is { F: "watch", Outcome: HistoryEventType.Ok })
            .GroupBy(batch => batch.Key, batch => batch.Completion!.Node).Count(nodes => nodes.Distinct().Count() > 1);
        return moved > 0 ? Verdict.Valid($"{moved} watches resumed on another node.")
            : Verdict.Unknown("No watch resumed on another node.");
    }

    private static async Task<bool> CatchUpAsync(
        WorkloadClient client, RecordedWatch watch, long revision, CancellationToken cancellationToken)
    {
        bool hasBatch = true;
        while (hasBatch && watch.Revision < revision)
        {
            hasBatch = await watch.ReadAsync(client, cancellationToken);
        }

        return hasBatch;
    }

    private RecordedWatch Start(WorkloadClient client)
    {
        SplitMix64 random = client.Random;

        // Nobody writes s/idle, so a watch on it only reports progress.
        KeyRange range = random.Next(0, 6) switch
        {
            0 => KeyRange.Key("s/idle"),
            1 or 2 => KeyRange.Key(SharedKey(random)),
            _ => AllKeys,
        };
        ChangeQuery query = new(range)
        {
            IncludePrevious = random.Next(0, 3) > 0,
            MaxBytes = 1 << random.Next(9, 17),
            ProgressInterval = TimeSpan.FromMilliseconds(random.Next(20, 200)),
        };
        return new RecordedWatch(
            Interlocked.Increment(ref _lastId), client,
            random.Next(0, 2) == 0 ? query : query.ContinueAfter(RecentPosition(random)));
    }
}
