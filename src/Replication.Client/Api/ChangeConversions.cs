using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Converts change queries, and splits batches into messages and joins them again.</summary>
internal static class ChangeConversions
{
    private const int FragmentBytes = 1 << 20;
    private const int MaxChangeBytes = 3 << 20;

    // An upper bound for the framing and the numbers of an item and its change.
    private const int OverheadBytes = 96;

    public static ChangesRequest ToApi(this ChangeQuery query, string group)
    {
        query = ChangeQuery.Validated(query);
        return new ChangesRequest
        {
            Group = group,
            Keys = query.Range.ToApi(),
            FromRevision = query.FromRevision,
            HistoryId = query.HistoryId,
            AfterTimestamp = query.AfterTimestamp.Value,
            IncludePrevious = query.IncludePrevious,
            MaxBytes = query.MaxBytes,
            ProgressIntervalMs = Durations.ToMs(query.ProgressInterval.GetValueOrDefault()),
            RequireLeader = query.RequireLeader,
        };
    }

    public static ChangeQuery ToStore(this ChangesRequest request)
    {
        ChangeQuery query = new(request.Keys.ToStore())
        {
            FromRevision = request.FromRevision,
            HistoryId = request.HistoryId,
            AfterTimestamp = new(request.AfterTimestamp),
            IncludePrevious = request.IncludePrevious,
            ProgressInterval = Durations.FromOptionalMs(request.ProgressIntervalMs),
            RequireLeader = request.RequireLeader,
        };
        return request.MaxBytes == 0 ? query : query with { MaxBytes = request.MaxBytes };
    }

    /// <summary>Splits a batch into messages below 4 MiB. Only the last has a position to resume from.</summary>
    public static IEnumerable<ChangesResponse> Split(ChangeBatch batch)
    {
        (ChangesResponse response, int bytes) = (new(), 0);
        for (int i = 0; i < batch.Changes.Count; i++)
        {
            KeyChange change = ToApi(batch.Changes[i]);
            int size = SizeOf(change.Item) + SizeOf(change.Previous);
            if (bytes > 0 && bytes + size > FragmentBytes)
            {
                response.Fragment = true;
                yield return response;
                (response, bytes) = (new(), 0);
            }

            response.Changes.Add(change);
            bytes += size;
            if (size > MaxChangeBytes)
            {
                ChangesResponse rest = new() { PreviousOfLast = change.Previous };
                (change.Previous, response.Fragment) = (null, true);
                yield return response;
                response = rest;
            }
        }

        response.Header = new ResponseHeader { NodeId = batch.Node.Value }.At(batch.Position);
        response.HasMore = batch.HasMore;
        yield return response;
    }

    /// <summary>Adds a message to the changes received so far.</summary>
    /// <returns>The batch, which then owns the list; null if more fragments follow.</returns>
    public static ChangeBatch? Join(List<KeyValueChange> changes, ChangesResponse response)
    {
        if (response.PreviousOfLast is { } previous)
        {
            changes[^1] = changes[^1] with { Previous = previous.ToStore() };
        }

        changes.AddRange(response.Changes.Map(ToStore));
        return response.Fragment ? null : new ChangeBatch
        {
            Changes = changes,
            Position = response.Header.Position,
            HasMore = response.HasMore,
            Node = new(response.Header.NodeId),
        };
    }

    private static int SizeOf(ScanItem? item) => item is null ? 0 : item.Key.Length + item.Value.Length + OverheadBytes;

    private static KeyChange ToApi(KeyValueChange change) => new()
    {
        Deleted = change.IsDelete,
        Item = change.Item.ToApi(),
        Previous = change.Previous?.ToApi(),
        Timestamp = change.Timestamp.Value,
        Origin = change.Origin,
    };

    private static KeyValueChange ToStore(KeyChange change) => new()
    {
        IsDelete = change.Deleted,
        Item = change.Item.ToStore(),
        Previous = change.Previous?.ToStore(),
        Timestamp = new(change.Timestamp),
        Origin = change.Origin,
    };
}
