using System.Text.Json;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>The deletions and kept copies in a running host's catalog. Thread-safe.</summary>
internal sealed class HostKeptCatalog(
    CatalogContext host, CatalogReplica replica, CatalogClient client, CatalogCalls calls) : IKeptCatalog
{
    private volatile Listed _listed = new(CatalogState.Empty, []);

    public KeptStore[] Copies
    {
        get
        {
            (Listed last, CatalogState state) = (_listed, State);
            return (ReferenceEquals(last.State, state) ? last : _listed = new(state, List(state))).Copies;
        }
    }

    private CatalogState State => replica.State;

    public bool MayKeep(string group) =>
        State is var state && state.Level.Allows(Feature.KeptCopies) && state.Groups.ContainsKey(group);

    public LinkedGroup? Find(string group) =>
        host.Groups.Find(group) is { } own && State.NameOf(own.Record) == group ? own.Links : null;

    public GroupDeletion[] FindDeletions(long[] keys) =>
    [
        .. keys.Distinct().SelectMany(State.DeletionsOf)
            .Select(removal => new GroupDeletion(removal.Group.Name, removal.History!)),
    ];

    public ValueTask<bool> TryKeepAsync(StandbyRecord record, CopyToKeep[] stores, CancellationToken cancellationToken)
    {
        CatalogState state = State;
        IEnumerable<CatalogChange> renames =
            from store in stores
            let groups = state.GroupsOf(store.Name)
            where groups.Length > 0
            let kept = new KeptState(store.Name, store.Since, store.Until ?? 0, record.Epoch, store.HighestEpoch)
            from rename in GroupRename.Of(groups, KeptName.Of(store.Name, groups[0].Group.Id), kept)
            select rename;
        return TryCommitAsync(record, [.. renames], cancellationToken);
    }

    public ValueTask<bool> TryRestoreAsync(
        StandbyRecord record, KeptStore copy, string name, CancellationToken cancellationToken)
    {
        CatalogState state = State;
        CatalogChange[] groups = state.GroupsOf(copy.Copy.Name) is [_, ..] found
            ? found
            : throw StandbyChecks.Changed();
        try
        {
            CatalogArguments.Check(name, copy.Copy.Kind);
            StoreLayout.Check(name, new() { Partitions = StoreListing.InfoOf(groups[0]).Partitions });
        }
        catch (ArgumentException error)
        {
            throw new LinkException(LinkError.Invalid, error.Message);
        }

        string? problem = state.Find(name) is not null ? "already exists in this cluster"
            : GroupRename.LowersEpoch(state, groups[0], name)
                ? "was the name of a later store, whose fencing tokens would be given out again"
            : null;
        return problem is null
            ? TryCommitAsync(record, [.. GroupRename.Of(groups, name, kept: null)], cancellationToken)
            : throw StandbyChecks.WrongState($"'{name}' {problem}. Restore the copy under another name.");
    }

    public bool IsRestored(string kept, string name) =>
        State.GroupsOf(name) is [{ RenamedFrom: { } former }, ..] && PartitionName.StoreOf(former) == kept;

    public Task FreeAsync(KeptStore copy, CancellationToken cancellationToken) =>
        calls.DeleteAsync(copy.Copy.Name, copy.Id, cancellationToken);

    // After a quorum recovery, the catalog may know a kept copy only by its replicas.
    private static KeptStore[] List(CatalogState state) =>
    [
        .. from entry in state.Groups.Values
           where KeptName.IsKept(entry.Group.Name)
               && !(PartitionName.TryParse(entry.Group.Name, out PartitionName part) && part.Index > 0)
           let store = StoreListing.InfoOf(entry)
           let kept = entry.Kept ?? new(KeptName.Trim(store.Name), 0, 0, 0, 0)
           select new KeptStore(
               new(
                   store.Name, kept.Store, store.Kind, DateTimeOffset.FromUnixTimeMilliseconds(kept.Since),
                   kept.Until == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(kept.Until)),
               store.Id,
               new ListedStore(store.Name, store.Kind, store.Partitions).Groups,
               kept.ClusterEpoch),
    ];

    private async ValueTask<bool> TryCommitAsync(StandbyRecord record, CatalogChange[] renames, CancellationToken token)
    {
        SetStandby command =
            new(record.Version, JsonSerializer.SerializeToUtf8Bytes(record, StandbyJson.Default.StandbyRecord));
        bool isSet = renames.Length > 0 && await client.RenameAsync(renames, command, token).ConfigureAwait(false);
        await client.ReadAsync(token).ConfigureAwait(false);
        return isSet;
    }

    private sealed record Listed(CatalogState State, KeptStore[] Copies);
}
