using Replication.Cluster.Levels;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Storage.Engine;

namespace Replication;

/// <content>The operations on indexes. They validate their arguments and delegate.</content>
public sealed partial class KeyValueStore
{
    /// <summary>Gets the indexes as this replica has last published them, for reports and metrics.</summary>
    internal IndexInfo[] LocalIndexes =>
        [.. (_replica.Head?.Indexes ?? []).Where(index => index.IsLive).Select(IndexSet.Describe)];

    /// <inheritdoc/>
    public ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ReadAsync(static view => view.ListIndexes(), consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        KeyRange positions = query.ToRange();
        if (query.ProblemsOnly && consistency.Level == ReadLevel.Snapshot)
        {
            throw new ArgumentException("The problems of an index are known only for the current state.");
        }

        Func<StoreView, KeyValuePage> read = view => view.Page(query, positions, cancellationToken);
        return Requests.Run(
            "lookup", LevelTagOf(consistency), (store: this, read, consistency, cancellationToken),
            static call => call.store.ReadAsync(call.read, call.consistency, call.cancellationToken));
    }

    private async ValueTask<IndexInfo> RunAsync(StoreRequest.CreateIndex request, CancellationToken cancellationToken)
    {
        IndexDefinition index = request.Index;
        KeyChecks.CheckIndex(index, _limits.Partition);
        await RequireFormatAsync(index, cancellationToken).ConfigureAwait(false);
        StoreCommand command = new(StoreCommandKind.CreateIndex, index.Encoded);
        await CommitAsync("index", command, request.Stamp, "the index", cancellationToken).ConfigureAwait(false);

        // A follower can learn the result before it has applied the entry.
        await _replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        return _replica.Head!.FindIndex(index) is { } added
            ? IndexSet.Describe(added) : new(index, IndexState.Building);
    }

    private async ValueTask<bool> RunAsync(StoreRequest.DropIndex request, CancellationToken cancellationToken)
    {
        IndexDefinition index = request.Index;

        // A restored store can have an index of a format that it has not reached again.
        if (_replica.Head?.FindIndex(index) is null)
        {
            await RequireFormatAsync(index, cancellationToken).ConfigureAwait(false);
        }

        StoreCommand command = new(StoreCommandKind.DropIndex, index.Encoded);
        return await CommitAsync("index", command, request.Stamp, "the index", cancellationToken)
            .ConfigureAwait(false) > 0;
    }

    // A member of release 0.5 cannot read a definition of version 2, and would apply its command differently.
    private async ValueTask RequireFormatAsync(IndexDefinition index, CancellationToken cancellationToken)
    {
        StoreHead head = await _replica.RequireHeadAsync(cancellationToken).ConfigureAwait(false);
        if (index.Version == 1 || head.Has(Feature.IndexRules))
        {
            return;
        }

        await _replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        if (!_replica.Head.Has(Feature.IndexRules))
        {
            throw new KeyValueStoreException(
                StoreError.UpgradePending,
                $"Store '{Name}' has not finished its upgrade to release 0.6, which this index needs. Start and "
                + "upgrade every node, and remove HoldUpgrade.");
        }
    }
}
