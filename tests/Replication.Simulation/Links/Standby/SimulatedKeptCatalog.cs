using System.Text.Json;
using Replication.Cluster.Standby;
using Replication.Cluster.Standby.Shell;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Links;

/// <summary>The catalog's state of the one name that a run deletes and creates again. Each store of that name takes
/// the next of a site's scratch groups.</summary>
/// <param name="Version">Counts the changes.</param>
/// <param name="Used">How many scratch groups were taken.</param>
/// <param name="IsListed">Whether the last of them has the name.</param>
/// <param name="Deletions">The recorded deletions.</param>
internal sealed record ScratchState(int Version, int Used, bool IsListed, ScratchDeletion[] Deletions)
{
    public static ScratchState None { get; } = new(0, 0, false, []);

    /// <summary>Gets the index of the listed group among the scratch groups; null for none.</summary>
    public int? Current => IsListed ? Used - 1 : null;
}

internal sealed record ScratchDeletion(int Group, DeletedHistory History);

/// <summary>Deletes, creates and sets aside the scratch store of one process. Nothing is restored or freed.</summary>
internal sealed class SimulatedKeptCatalog(StandbySite site, SimulatedStandbyNode node) : IKeptCatalog
{
    public const string Key = "scratch";

    private const string VersionKey = "scratch-version";
    private const string Name = SimulatedGroup.ScratchStore;

    public KeptStore[] Copies => [];

    private ScratchState State => node.Copy.Scratch;

    public bool MayKeep(string group) => group == Name && State.IsListed;

    public LinkedGroup? Find(string group) => node.Listed.FirstOrDefault(each => each.Replica.Group.Name == group);

    public GroupDeletion[] FindDeletions(long[] keys) =>
    [
        .. State.Deletions.Where(each => each.History.Ids.Any(id => keys.Contains(DeletedHistory.KeyOf(Name, id))))
            .Select(each => new GroupDeletion(Name, each.History)),
    ];

    public async ValueTask<bool> TryKeepAsync(
        StandbyRecord record, CopyToKeep[] stores, CancellationToken cancellationToken)
    {
        ScratchState state = State;
        bool isSet = state.IsListed
            && await TrySetAsync(state with { IsListed = false }, record, cancellationToken).ConfigureAwait(false);
        if (isSet)
        {
            site.CheckKept(state.Current!.Value, expires: stores[0].Until is not null);
        }

        return isSet;
    }

    public ValueTask<bool> TryRestoreAsync(
        StandbyRecord record, KeptStore copy, string name, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public bool IsRestored(string kept, string name) => false;

    public Task FreeAsync(KeptStore copy, CancellationToken cancellationToken) => throw new NotSupportedException();

    public async Task CreateAsync(CancellationToken cancellationToken)
    {
        if (State is { IsListed: false } state)
        {
            ScratchState next = state.Used < site.Scratch.Count
                ? state with { Used = state.Used + 1, IsListed = true }
                : throw new CatalogException(CatalogError.LimitReached, "All scratch groups are taken.");
            await TrySetAsync(next, record: null, cancellationToken).ConfigureAwait(false);
        }
    }

    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        await node.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        if (State is { Current: int group } state)
        {
            Dictionary<string, DeletedHistory> histories =
                await node.Agent.Inspector.PrepareDeletionAsync([Name], cancellationToken).ConfigureAwait(false);
            ScratchState next = state with
            {
                IsListed = false,
                Deletions = [.. state.Deletions, .. histories.Values.Select(each => new ScratchDeletion(group, each))],
            };
            await TrySetAsync(next, record: null, cancellationToken).ConfigureAwait(false);
        }
    }

    private ValueTask<bool> TrySetAsync(ScratchState next, StandbyRecord? record, CancellationToken cancellationToken)
    {
        next = next with { Version = next.Version + 1 };
        return node.CommitAsync(
            record,
            [SimulatedStandbyNode.IsNext(VersionKey, next.Version)],
            [
                TxnOperation.Put(VersionKey, $"{next.Version}"),
                TxnOperation.Put(Key, JsonSerializer.SerializeToUtf8Bytes(next)),
            ],
            cancellationToken);
    }
}

/// <summary>The link transport of a scratch group. Like a deleted or kept one, it calls nobody unless it is listed.
/// </summary>
internal sealed class ScratchTransport(ILinkTransport inner, Func<bool> isListed) : ILinkTransport
{
    private ILinkTransport Open => isListed() ? inner : throw new ReplicationException("The group is not listed.");

    public ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, CancellationToken cancellationToken) =>
        Open.CallAsync(cluster, group, request, cancellationToken);

    public IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, Func<long, bool> admits,
        CancellationToken cancellationToken) => Open.StreamAsync(cluster, group, request, admits, cancellationToken);
}
