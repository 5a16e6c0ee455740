using Replication.Cluster.Levels;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;

namespace Replication.Kv;

/// <content>The operations on indexes. They validate their arguments and delegate.</content>
public sealed partial class KeyValueStore
{
    /// <summary>Gets the indexes as this replica has last published them, for reports and metrics.</summary>
    internal IndexInfo[] LocalIndexes =>
        [.. (_replica.Head?.Indexes ?? []).Where(index => index.IsLive).Select(IndexSet.Describe)];

    /// <inheritdoc/>
    public async ValueTask<IndexInfo> CreateIndexAsync(
        IndexDefinition index, CancellationToken cancellationToken = default)
    {
        KeyValueChecks.CheckIndex(index, _limits.Partition);
        if (Routed is { } routed)
        {
            return await routed.CreateIndexAsync(index, cancellationToken).ConfigureAwait(false);
        }

        await _replica.RequireAsync(FeatureOf(index), "an index", cancellationToken).ConfigureAwait(false);
        StoreCommand command = new(StoreCommandKind.CreateIndex, index.Encoded);
        await ExecuteAsync("index", command, "the index", cancellationToken).ConfigureAwait(false);

        // A follower can learn the result before it has applied the entry.
        await _replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        return _replica.Head!.FindIndex(index) is { } added
            ? IndexSet.Describe(added) : new(index, IndexState.Building);
    }

    /// <inheritdoc/>
    public async ValueTask<bool> DropIndexAsync(IndexDefinition index, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(index);
        if (Routed is { } routed)
        {
            return await routed.DropIndexAsync(index, cancellationToken).ConfigureAwait(false);
        }

        // A restored store can have an index of a format that it has not reached again.
        Feature needed = _replica.Head?.FindIndex(index) is null ? FeatureOf(index) : Feature.Indexes;
        await _replica.RequireAsync(needed, "dropping an index", cancellationToken).ConfigureAwait(false);
        StoreCommand command = new(StoreCommandKind.DropIndex, index.Encoded);
        return await ExecuteAsync("index", command, "the index", cancellationToken).ConfigureAwait(false) > 0;
    }

    /// <inheritdoc/>
    public ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.ListIndexesAsync(consistency, cancellationToken)
        : ReadAsync(static view => view.ListIndexes(), consistency, cancellationToken);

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

        Func<Shell.StoreView, KeyValuePage> read = view => view.Page(query, positions, cancellationToken);
        return Routed is { } routed ? routed.ReadIndexAsync(query, consistency, cancellationToken) : Requests.Run(
            "lookup", LevelTagOf(consistency), (store: this, read, consistency, cancellationToken),
            static call => call.store.ReadAsync(call.read, call.consistency, call.cancellationToken));
    }

    private static Feature FeatureOf(IndexDefinition index) =>
        index.Version == 1 ? Feature.Indexes : Feature.IndexRules;
}
