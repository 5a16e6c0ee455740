using System.Diagnostics.CodeAnalysis;
using Replication.Cluster.Placement;
using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Keeps the newest committed changes that this node has heard of, passes them on, and creates and removes its
/// groups to match. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores never create a wait handle.")]
internal sealed class CatalogReplica(CatalogContext host, Action changed)
{
    // Even with the longest member lists, a page stays below the size limit of a message.
    private const int PageChanges = 16;

    private readonly SemaphoreSlim _reconciling = new(1);
    private readonly SemaphoreSlim _saving = new(1);
    private volatile CatalogState _heard = host.Records.Saved.Catalog;
    private volatile bool _isCatchingUp;
    private IReadOnlyList<string> _conflicts = [];
    private SavedRecord _saved = host.Records.Saved;
    private (int Changes, int Groups) _reconciled;

    /// <summary>Gets the longer of what this node has applied and what its peers have told it.</summary>
    public CatalogState State
    {
        get
        {
            (CatalogState applied, CatalogState heard) = (host.Groups.CatalogMachine.State, _heard);
            return applied.Changes.Count >= heard.Changes.Count ? applied : heard;
        }
    }

    /// <summary>Starts this node's replica of the catalog's group, unless it has one.</summary>
    public async Task JoinAsync(GroupRecord catalog, CancellationToken token)
    {
        if (host.Groups.Catalog is null)
        {
            await host.Changes.CreateCatalogAsync(catalog).WaitAsync(token).ConfigureAwait(false);
            changed();
        }
    }

    /// <summary>Tells every peer how much this node knows. Whichever side is behind then gets a page.</summary>
    public void Announce(IEnumerable<NodeId> nodes)
    {
        if (host.Groups.Catalog is { Record: var catalog })
        {
            int count = State.Changes.Count;
            foreach (NodeId peer in nodes.Where(node => node != host.Self))
            {
                host.Send(peer, new CatalogSync(catalog, count, count, []));
            }
        }
    }

    /// <summary>Handles one packet at a time.</summary>
    public async Task ReceiveAsync(NodeId from, CatalogSync sync, CancellationToken token)
    {
        await JoinAsync(sync.Catalog, token).ConfigureAwait(false);
        GroupRecord catalog = host.Groups.Catalog!.Record;
        if (catalog.Id != sync.Catalog.Id)
        {
            throw new ReplicationException($"It belongs to catalog {sync.Catalog.Id}, and this node to {catalog.Id}.");
        }

        CatalogState before = State;
        CatalogState state = _heard = before.WithPage(sync.From, sync.Page);
        int count = state.Changes.Count;
        bool hasGrown = count > before.Changes.Count;
        if (hasGrown)
        {
            _isCatchingUp = count < sync.Count;
            changed();
        }

        // A page that brought nothing is a duplicate, and a reply would start a second transfer.
        if (count != sync.Count && (hasGrown || sync.Page.Count == 0))
        {
            int start = Math.Min(count, sync.Count);
            host.Send(from, new CatalogSync(catalog, count, start, state.PageAt(start, PageChanges)));
        }
    }

    /// <summary>Saves what this node knows, if that has changed.</summary>
    /// <param name="placement">The placement; null for the newer of the applied and the saved one.</param>
    /// <param name="token">Ends the wait.</param>
    public async Task SaveAsync(PlacementState? placement, CancellationToken token)
    {
        // A node that stops saves once more, with a canceled token.
        await _saving.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            CatalogState state = State;
            placement ??= host.Placement is var own && own.Version > _saved.Placement.Version ? own : _saved.Placement;
            if ((state.HasRecord || state.HasPlaced) && !host.IsRecovering()
                && (state.Changes.Count, placement.Version) != (_saved.Catalog.Changes.Count, _saved.Placement.Version))
            {
                SavedRecord record = new(state, placement);
                await host.Changes.SaveAsync(record).WaitAsync(token).ConfigureAwait(false);
                _saved = record;
            }
        }
        finally
        {
            _saving.Release();
        }
    }

    /// <summary>Reconciles unless nothing has changed since the last time. One call at a time.</summary>
    public async Task ReconcileChangesAsync(CancellationToken token)
    {
        (int, int) present = (State.Changes.Count, host.Groups.Version);
        if (present != _reconciled)
        {
            await ReconcileAsync(token).ConfigureAwait(false);
            _reconciled = present;
        }
    }

    /// <summary>Tells whether pages have arrived since the last call and more are due. Acting now could create groups
    /// that were deleted long ago.</summary>
    public bool IsCatchingUp() => Interlocked.Exchange(ref _isCatchingUp, false);

    /// <summary>Makes this node's groups match <see cref="State"/>.</summary>
    public Task ReconcileAsync(CancellationToken token) => ReconcileAsync(name: null, token);

    /// <summary>Reconciles one name, so that its caller gets neither the errors nor the work of others. Null means all.
    /// </summary>
    public async Task ReconcileAsync(string? name, CancellationToken token)
    {
        await _reconciling.WaitAsync(token).ConfigureAwait(false);
        try
        {
            CatalogState state = State;

            // The groups of a restored copy may still have their former name.
            IEnumerable<HostedGroup> hosted = name is null || state.GroupsOf(name) is [{ RenamedFrom: not null }, ..]
                ? host.Groups.All
                : host.Groups.OfStore(name);
            CatalogPlan plan = CatalogPlan.Of(
                state, hosted.Select(group => group.Record), host.Records.IsRemoved, host.Incarnation, name);
            string[] conflicts = [.. plan.Conflicts.Where(each => !WillBeReplaced(state, each))];
            foreach (string conflict in conflicts.Except(_conflicts))
            {
                host.Logger.CatalogNameConflict(conflict);
            }

            _conflicts = [.. conflicts, .. _conflicts.Where(other => !IsWanted(other))];
            IEnumerable<GroupRecord> deleted =
                plan.Remove.Concat(host.Records.Freed.Where(freed => state.Removed.Contains(freed.Id)));
            await Task.WhenAll(deleted.Where(old => IsWanted(old.Name))
                .Select(old => host.Changes.RemoveAsync(old.Name, old.Id))).WaitAsync(token).ConfigureAwait(false);
            await RenameAsync(state, plan, token).ConfigureAwait(false);
            await Task.WhenAll(plan.Create.Select(host.Changes.CreateListedAsync)).WaitAsync(token)
                .ConfigureAwait(false);
        }
        finally
        {
            _reconciling.Release();
        }

        bool IsWanted(string group) => name is null || PartitionName.StoreOf(group) == name;
    }

    // The record agent discards a declared replica that has never run, and the node then gets the catalog's group.
    private bool WillBeReplaced(CatalogState state, string name) => state.HasRecord
        && host.Groups.Find(name) is { } own && own.Id != state.Groups[name].Group.Id
        && !CatalogContext.HasLog(own) && host.Groups.Kinds.WasDefined(own.Id);

    private async Task RenameAsync(CatalogState state, CatalogPlan plan, CancellationToken token)
    {
        GroupRecord[] groups =
        [
            .. plan.Rename,
            .. host.Records.Freed
                .Where(freed => state.NameOf(freed) != freed.Name && !state.Removed.Contains(freed.Id)),
        ];
        if (groups is [])
        {
            return;
        }

        // After a restart, an older state would give the groups their former names again.
        await SaveAsync(placement: null, token).ConfigureAwait(false);

        // Those that get a kept name go first, because a restored copy may take what they free.
        ILookup<bool, GroupRecord> isKept = groups.ToLookup(group => KeptName.IsKept(state.NameOf(group)));
        foreach (IEnumerable<GroupRecord> some in new[] { isKept[true], isKept[false] })
        {
            await Task.WhenAll(some.Select(group => host.Changes.RenameAsync(group, state.NameOf(group))))
                .WaitAsync(token).ConfigureAwait(false);
        }
    }
}
