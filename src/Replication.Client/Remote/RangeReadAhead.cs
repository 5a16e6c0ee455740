using System.Runtime.ExceptionServices;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv;

namespace Replication.Grpc.Remote;

/// <summary>Serves an enumeration's pages of one range at one revision from streams. Thread-safe.</summary>
/// <remarks>Each stream asks for four times what was used of the last, so a reader that stops early wastes little.
/// </remarks>
internal sealed class RangeReadAhead(StoreCalls calls, ScanScope scope, TimeProvider time)
{
    private const int Growth = 4;

    // The page and then the stream have every key from the start of this range, without a gap.
    private KeyRange _range = KeyRange.All;
    private KeyValuePage? _page;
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
        if (scope.GetOrAdd(key, () => new RangeReadAhead(calls, scope, caller.Time)) is not { } reader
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

    // A federated union reads part of a page again, and a caller may change its limit.
    private static KeyValuePage? PartOf(KeyValuePage page, RangeQuery query)
    {
        int first = 0;
        while (first < page.Items.Count && !query.Range.Contains(page.Items[first].Key.Span))
        {
            first++;
        }

        int count = Math.Min(page.Items.Count - first, query.Limit);
        return count == 0 && page.HasMore ? null : count == page.Items.Count ? page : page with
        {
            Items = page.Items.Skip(first).Take(count).ToArray(),
            Count = count,
            HasMore = page.HasMore || first + count < page.Items.Count,
        };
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
        for (bool isNew = false; ;)
        {
            if (_page is not null && PartOf(_page, query) is { } part)
            {
                _usedKeys += part.Items.Count;
                return part;
            }

            isNew |= _stream is null;
            RangeStream stream = _stream ??= Start(request);
            _page = await stream.NextAsync(token).ConfigureAwait(false);
            _stream = _page is null ? null : stream;

            // An earlier stream may have failed long ago, so only the failure of a new one counts.
            if (_page is null && isNew)
            {
                if (stream.Failure is { } failure)
                {
                    ExceptionDispatchInfo.Throw(failure);
                }

                return null;
            }
        }
    }

    private RangeStream Start(RangeRequest request)
    {
        request = request.Clone();
        request.Query.Limit = _pageKeys;
        request.MaxPages = (uint)(Growth * Math.Max(1, _usedKeys / _pageKeys));
        (request.MaxBytes, _usedKeys) = ((uint)scope.MaxBytes, 0);
        RangeStream stream = new(calls, request, time);
        scope.Run(stream.RunAsync);
        return stream;
    }
}
