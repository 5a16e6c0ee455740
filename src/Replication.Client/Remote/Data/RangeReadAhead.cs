using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Serves an enumeration's pages of one range at one revision from streams. Thread-safe.</summary>
/// <remarks>Each stream asks for four times what was used of the last, so a reader that stops early wastes little.
/// </remarks>
internal sealed class RangeReadAhead(StoreCalls calls, RemoteCaller caller, ScanScope scope)
{
    private const int Growth = 4;

    // The items and then the stream have every key from the start of the range, without a gap.
    private readonly List<KeyValueItem> _items = [];
    private KeyRange _range = KeyRange.All;
    private KeyValuePage? _newest;
    private RangeStream? _stream;
    private long _usedKeys;
    private int _pageKeys;
    private bool _isReading;

    /// <summary>Reads a page at a revision. Returns null if the caller must make a unary call instead.</summary>
    public static async ValueTask<KeyValuePage?> TryReadAsync(
        StoreCalls calls, RemoteCaller caller, ScanScope scope, RangeRequest request, CancellationToken token)
    {
        // The requests of one range differ only in their start and their limit.
        RangeRequest shared = request.Clone();
        KeySelector keys = request.Query.Keys;
        shared.Query.Keys = request.Query.Reverse ? new() { Start = keys.Start } : new() { End = keys.End };
        shared.Query.Limit = 0;
        object key = (caller, shared);
        if (scope.GetOrAdd(key, () => new RangeReadAhead(calls, caller, scope)) is not { } reader
            || Interlocked.Exchange(ref reader._isReading, true))
        {
            return null;
        }

        try
        {
            KeyValuePage? page = await reader.ReadAsync(request, token).ConfigureAwait(false);
            if (page is { HasMore: false } || reader._stream is null)
            {
                scope.Remove(key);
            }

            return page;
        }
        finally
        {
            Volatile.Write(ref reader._isReading, false);
        }
    }

    private async ValueTask<KeyValuePage?> ReadAsync(RangeRequest request, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        RangeQuery query = request.Query.ToStore();
        if (!query.Range.IsWithin(_range))
        {
            return null;
        }

        (_range, _pageKeys) = (query.Range, Math.Max(_pageKeys, query.Limit));
        long waitStart = caller.Time.GetTimestamp();
        KeyValuePage? page;
        while ((page = TryBuildPage(query.Limit)) is null)
        {
            bool isNew = _stream is null;
            RangeStream stream = _stream ??= Start(request, query, waitStart);
            if (await stream.NextAsync(token).ConfigureAwait(false) is { } next)
            {
                _items.AddRange(next.Items);
                (_newest, waitStart) = (next, caller.Time.GetTimestamp());
                continue;
            }

            // An earlier stream may have failed long ago, so only the failure of a new one counts.
            _stream = null;
            if (isNew)
            {
                stream.Failure?.Throw();
                return null;
            }
        }

        _usedKeys += page.Items.Count;
        return page;
    }

    // Builds the page that the node would return. A wrapper that drops the last items of a page asks for them again,
    // and could not advance if it got only those.
    private KeyValuePage? TryBuildPage(int limit)
    {
        int first = _items.FindIndex(item => _range.Contains(item.Key.Span));
        _items.RemoveRange(0, first < 0 ? _items.Count : first);
        if (_newest is null)
        {
            return null;
        }

        int count = 0;
        for (long bytes = 0; count < _items.Count; count++)
        {
            bytes += _items[count].Key.Length + _items[count].Value.Length + KeyValuePage.ItemOverheadBytes;
            if (!KeyValuePage.HasRoom(count, limit, bytes))
            {
                break;
            }
        }

        bool hasRest = count < _items.Count;
        bool wasCutBySize = count == _newest.Items.Count && count < _stream?.PageKeys;
        return count == limit || hasRest || wasCutBySize || !_newest.HasMore
            ? _newest with { Items = _items.GetRange(0, count), Count = count, HasMore = _newest.HasMore || hasRest }
            : null;
    }

    private RangeStream Start(RangeRequest request, RangeQuery query, long waitStart)
    {
        request = request.Clone();
        request.Query = (_items is [.., var last] ? query.ContinueAfter(last.Key) : query).ToApi();
        request.Query.Limit = _pageKeys;
        request.MaxPages = (uint)(Growth * Math.Max(1, _usedKeys / _pageKeys));
        (request.MaxBytes, _usedKeys, _newest) = ((uint)scope.MaxBytes, 0, null);
        RangeStream stream = new(calls, caller.StartedAt(waitStart), request);
        scope.Run(stream.RunAsync);
        return stream;
    }
}
