using Replication.Geo.Merging;
using Replication.Groups;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Geo.State;

/// <summary>Decides whether this node may act as the primary now. Thread-safe.</summary>
/// <remarks>The state machine refuses writes by role too, which orders them exactly with a change of role.</remarks>
/// <param name="engine">Has the group's head.</param>
/// <param name="needsPrimary">Tells whether a command changes data on behalf of a client.</param>
internal sealed class PrimaryGuard(IRevisionEngine engine, Func<ReadOnlyMemory<byte>, bool> needsPrimary) : IWriteGuard
{
    private volatile Grant? _grant;
    private PeerChecks? _peers;

    /// <summary>Gets or sets whether the group was created as a restored copy. It is set before the group runs, and
    /// equal on all replicas.</summary>
    public bool IsRestoredCopy { get; set; }

    /// <summary>Gets the guard of the whole node, and the name of the store or log there.</summary>
    public (ClusterGuard Guard, string Store)? Cluster { get; set; }

    /// <summary>Gets or sets whether the group has a <see cref="KeptName"/>, and so serves nothing.</summary>
    public bool IsKept { get; set; }

    public PeerChecks Peers => _peers ?? Interlocked.CompareExchange(ref _peers, new(), null) ?? _peers;

    public bool IsRestoring => IsRestoredCopy && State.IsRestoring;

    private GeoState State =>
        (engine.PublishedMetadata as GroupHead)?.Geo ?? (IsRestoredCopy ? GeoState.Restoring : GeoState.None);

    public static string ExplainRestoring(string group) =>
        $"'{PartitionName.StoreOf(group)}' is being restored from a backup, and serves nothing until that is complete. "
        + "If 'replication backup restore-store' was interrupted, repeat it.";

    /// <summary>Gets the state of a head that is created by an entry. A copy that a recovery has emptied serves.
    /// </summary>
    public GeoState FirstStateAt(LogId id) =>
        IsRestoredCopy && !RecoveryTerms.FollowsReplacement(id) ? GeoState.Restoring : GeoState.None;

    /// <summary>Refuses a read of an unfinished or missing copy, which would look empty, and of a kept one.</summary>
    public void RequireRestored(string group)
    {
        if (IsKept)
        {
            throw new KeyValueStoreException(StoreError.NotReplicated, KeptName.Explain(group));
        }

        if (IsRestoring)
        {
            throw new KeyValueStoreException(StoreError.NotReplicated, ExplainRestoring(group));
        }

        if (Cluster is var (cluster, store) && cluster.LacksCopy(store, engine.PublishedMetadata as GroupHead))
        {
            throw new KeyValueStoreException(StoreError.NotReplicated, LinkHealth.Unfilled(store));
        }
    }

    /// <summary>Notes that a link's arbiter will let nobody take over before a moment.</summary>
    public void Leased(long link, Instant until) => _grant = new Grant(link, until);

    public bool HasLease(GeoState state, Instant now) =>
        (state.ArbitratedLink is not { } link || state.IsLeaseWaived
            || (_grant is { } grant && grant.Link == link.Id && now < grant.Until))
        && (Cluster is not var (cluster, store) || cluster.HasLease(store, state, now));

    public bool IsActive(GeoState state, Instant now) =>
        state.Role == GeoRole.Primary && !IsKept && HasLease(state, now)
        && (Cluster is not var (cluster, store) || cluster.HasRole(store, state));

    public bool MayAppend(ReadOnlyMemory<byte> payload, Instant now) => IsActive(State, now) || !NeedsPrimary(payload);

    public bool MayAcknowledge(ReadOnlyMemory<byte> payload, Instant now) =>
        HasLease(State, now) || !NeedsPrimary(payload);

    public HybridTimestamp FloorOf(ReadOnlyMemory<byte> payload) =>
        payload.Span.StartsWith(CommandEnvelope.Plain) && LinkCommand.IsOne(payload.Span[2..])
            ? LinkCommand.AfterOf(payload.Span[2..])
            : default;

    public NotPrimaryException Refusal(string group) => (State, Cluster?.Guard.Role) switch
    {
        _ when IsKept => new(KeptName.Explain(group), []),
        ({ Source.IsManaged: true }, { Role: GeoRole.Primary })
            when engine.PublishedMetadata is GroupHead { HasData: false } => new(LinkHealth.Unfilled(group), []),
        ({ Source: { } source } state, _) => new(
            $"'{group}' is not the primary in this cluster (role {state.Role}, link '{source.Name}'). Send writes and "
            + $"linearizable reads to {source.Peer}, or read here at a weaker level.",
            source.Peer.Endpoints),
        _ when IsRestoring => new(ExplainRestoring(group), []),
        ({ ArbitratedLink: null }, { Role: GeoRole.Standby or GeoRole.Fenced, Peer: { } peer } cluster) => new(
            $"This cluster is not the primary (role {cluster.Role}). Send writes and linearizable reads of '{group}' "
            + $"to {peer}, or read here at a weaker level.",
            peer.Endpoints),
        ({ ArbitratedLink: null }, { Role: null }) => new(
            $"'{group}' takes no writes until this empty cluster knows whether it is the primary. Run "
            + "'replication standby status'.",
            []),
        ({ ArbitratedLink: null }, { Peer: not null }) => new(
            $"'{group}' cannot act as the primary in this cluster now: its role is changing, or this node has no "
            + "lease. Run 'replication standby status'.",
            []),
        _ => new(
            $"'{group}' cannot act as the primary in this cluster now: its role is changing, or it has no lease "
            + "from its arbiter. Check the status of its links.",
            []),
    };

    private bool NeedsPrimary(ReadOnlyMemory<byte> payload) =>
        CommandEnvelope.TryReadKnown(payload, out CommandEnvelope envelope, out ReadOnlyMemory<byte> command)
        && envelope.Kind <= CommandKind.SessionCommand && needsPrimary(command);

    private sealed record Grant(long Link, Instant Until);
}
