using Replication.Access;
using Replication.Federation;

namespace Replication.Cli.Gateway;

/// <summary>A remote store, with or without partitions, as one source.</summary>
internal sealed class ClusterSource(ClusterConnection cluster, SourceCapabilities capabilities, Principal? caller)
    : IFederatedSource
{
    public ClusterSource(ClusterConnection cluster, bool isStandby)
        : this(cluster, CapabilitiesOf(cluster.Store.Partitions[0], isStandby), null)
    {
    }

    public SourceCapabilities Capabilities => capabilities;

    public IFederatedSource OnBehalfOf(Principal principal) => new ClusterSource(cluster, capabilities, principal);

    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        cluster.CallAsync(store => ViewOf(store).GetAsync(key, consistency, cancellationToken), cancellationToken);

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        ReadRangeAsync(new(new KeyRange(from, to)) { Limit = limit }, consistency, cancellationToken);

    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) => cluster.CallAsync(
        store => SourceOf(ViewOf(store)).ReadRangeAsync(query, consistency, cancellationToken),
        cancellationToken);

    private static SourceCapabilities CapabilitiesOf(IKeyValueStore store, bool isStandby) =>
        (isStandby ? StoreSource.Standby(store) : StoreSource.Primary(store)).Capabilities;

    private static StoreSource SourceOf(PartitionedStore store) =>
        store.IsOrdinary ? StoreSource.Primary(store.Partitions[0]) : StoreSource.Primary(store);

    private PartitionedStore ViewOf(PartitionedStore store) =>
        caller is null ? store : cluster.OnBehalfOf(store, caller);
}
