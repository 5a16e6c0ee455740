using Replication.Access;
using Replication.Federation.Planning;

namespace Replication.Federation.Routing;

/// <summary>A source's response: the value of a get, or a page with its level and position in the header.</summary>
internal sealed record SourceResponse(KeyValueReadResult Header, KeyValuePage? Page = null);

/// <summary>A get or a range read, in the source's keys. It checks that the response keeps the contract.</summary>
internal sealed record SourceRequest(ReadOnlyMemory<byte> Key, RangeQuery? Query, Principal? Principal)
{
    public ScanSupport Scan =>
        Query is null ? ScanSupport.None : Query.Reverse ? ScanSupport.ForwardAndReverse : ScanSupport.Forward;

    public async Task<SourceResponse> SendAsync(
        IFederatedSource source, ReadConsistency level, CancellationToken cancellationToken)
    {
        IFederatedSource view = Principal is { IsAuthenticated: true } ? source.OnBehalfOf(Principal) : source;
        SourceResponse response;
        try
        {
            response = Query is null
                ? new(await view.GetAsync(Key, level, cancellationToken).ConfigureAwait(false))
                : Check(Query, await view.ReadRangeAsync(Query, level, cancellationToken).ConfigureAwait(false));
        }
        catch (KeyValueStoreException error) when (
            error.Error == StoreError.TokenForeign && level.Level == ReadLevel.Session)
        {
            // The session has only used another cluster's store of the same name. A linearizable read meets any token.
            return source.Capabilities.LevelFor(ReadLevel.Linearizable) is null
                ? throw new NotSupportedException("The session token is from another cluster.", error)
                : await SendAsync(source, ReadConsistency.Linearizable, cancellationToken).ConfigureAwait(false);
        }

        // Linearizable is also the value of a level that the source forgot to set.
        if (response.Header.Level == ReadLevel.Linearizable
            && source.Capabilities.LevelFor(ReadLevel.Linearizable) is null)
        {
            response = response with { Header = response.Header with { Level = level.Level } };
        }

        return !response.Header.Level.Implies(level.Level)
                ? throw new ReplicationException($"It served {response.Header.Level} instead of {level.Level}.")
            : IsTooStale(response.Header, level, source)
                ? throw new KeyValueStoreException(StoreError.TooStale, "It exceeded the staleness bound.")
            : response;
    }

    private static bool IsTooStale(in KeyValueReadResult result, ReadConsistency level, IFederatedSource source) =>
        result.Staleness is { } staleness
            ? (level.MaxStaleness > TimeSpan.Zero && staleness > level.MaxStaleness)
            : result.Level == ReadLevel.BoundedStaleness && source.Lag is not null;

    private static SourceResponse Check(RangeQuery query, KeyValuePage page)
    {
        IReadOnlyList<KeyValueItem> items = page.Items;
        bool isValid = items.Count > 0 || !page.HasMore;
        for (int i = 0; isValid && i < items.Count; i++)
        {
            ReadOnlyMemory<byte> key = items[i].Key;
            isValid = !key.IsEmpty && query.Range.Contains(key.Span)
                && (i == 0 || Math.Sign(KeyRanges.Compare(key, items[i - 1].Key)) == (query.Reverse ? -1 : 1));
        }

        KeyValueReadResult header = new()
        {
            Level = page.Level,
            Position = page.Position,
            Staleness = page.Staleness,
            Omission = page.Omission,
        };
        return isValid
            ? new(header, page)
            : throw new ReplicationException("Its page is out of order, outside the range, or empty before the end.");
    }
}
