using System.Text;
using Replication.Kv.Shell;
using Replication.Patterns.Coordination;
using Replication.Patterns.Scheduling;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Runtime;

/// <summary>A scheduled job, as one replica of its store has it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="State">Its last and next run.</param>
/// <param name="HasInstance">Whether an instance has its lock.</param>
internal sealed record StoredJob(string Name, ScheduleState State, bool HasInstance)
{
    private const int MaxJobs = 100;

    private static readonly KeyRange All = KeyRange.Prefix(ScheduleState.Prefix);

    /// <summary>Lists the first jobs of a store. It may wait for the disk.</summary>
    public static StoredJob[] Read(LocalReplica replica, CancellationToken stop) =>
        replica.Read(0, (snapshot, _) => snapshot is EngineSnapshot state ? Read(state, stop) : []);

    private static StoredJob[] Read(EngineSnapshot snapshot, CancellationToken stop) =>
    [
        .. from item in ItemCursor.List(snapshot, new(All), past: null, stop).Take(MaxJobs)
           let state = ScheduleState.TryRead(item.Value.Span)
           where state is not null
           let name = Encoding.UTF8.GetString(item.Key.Span[All.From.Length..])
           let locks = KeyRange.Prefix(LockQueue.PrefixOf(LibraryKeys.Locks, $"job:{name}"))
           select new StoredJob(
               name, state, ItemCursor.List(snapshot, new(locks) { KeysOnly = true }, past: null, stop).Any()),
    ];
}
