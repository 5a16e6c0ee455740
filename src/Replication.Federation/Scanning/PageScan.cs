using Replication.Access;
using Replication.Federation.Planning;
using Replication.Federation.Routing;

namespace Replication.Federation.Scanning;

/// <summary>Builds one page: visits the segments in order, and merges the members of a union.</summary>
/// <remarks>Hidden keys are never read and sizes count after masking, so neither affects where a page ends.</remarks>
internal sealed class PageScan(Router router, RangeQuery query, FederatedReadOptions options, StoreRights? rights)
{
    // The limits of a store's page, so that a gateway can send this one as a single message.
    private const int MaxBytes = 3 << 20;
    private const int ItemOverheadBytes = 72;
    private const int MaxSourceItems = 1000;

    private readonly List<KeyValueItem> _items = [];
    private readonly List<CoverageEntry> _coverage = [];
    private readonly Dictionary<ulong, Pin> _pins = [];
    private readonly Dictionary<Mount, CoverageEntry?> _failures = [];
    private long _count;
    private long _bytes;

    /// <summary>Gets how many items like those of a page fit in one. Asking for more makes every partition of a source
    /// send a full page, most of which is dropped.</summary>
    public static int LimitAfter(FederatedPage page, int limit) =>
        page.Items is [] ? limit : (int)Math.Clamp(MaxBytes / page.Items.Average(SizeOf), 1, limit);

    public async ValueTask<FederatedPage> ReadAsync(
        MountTable mounts, string? resumeToken, CancellationToken cancellationToken)
    {
        // A count or a long page takes many pages of its sources, also outside an enumeration.
        ScanScope own = new();
        await using (own.ConfigureAwait(false))
        {
            ScanScope? scope = query.CountOnly || query.Limit > 4 * MaxSourceItems ? own : null;
            options = options with { Consistency = options.Consistency.Within(options.Consistency.Scan ?? scope) };
            return await BuildAsync(mounts, resumeToken, cancellationToken).ConfigureAwait(false);
        }
    }

    private static long SizeOf(KeyValueItem item) => item.Key.Length + item.Value.Length + ItemOverheadBytes;

    private async ValueTask<FederatedPage> BuildAsync(
        MountTable mounts, string? resumeToken, CancellationToken cancellationToken)
    {
        MountTable.CheckRevision(options.Consistency, mounts.Split(query.Range).SelectMany(each => each.Mounts));
        KeyRange? remaining = resumeToken is null
            ? query.Range
            : query.Range.Beyond(KeyRange.Key(ResumeToken.Decode(query, resumeToken, _pins)), query.Reverse);
        IEnumerable<Segment> ascending = remaining is { } range ? mounts.Split(range) : [];
        Segment[] segments = [.. query.Reverse ? ascending.Reverse() : ascending];
        Lookahead lookahead = new(segments, Open, cancellationToken);
        await using var owner = lookahead.ConfigureAwait(false);
        for (int i = 0; i < segments.Length; i++)
        {
            Task<(MountCursor[], bool)> read = ReadSegmentAsync(lookahead.OpenAsync(i), cancellationToken);
            if (options.Partial != PartialResults.Fail && i + 1 < segments.Length)
            {
                await ((Task)read).WaitAsync(PatienceFor(segments[i]), router.Time, CancellationToken.None)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!read.IsCompleted)
                {
                    lookahead.StartAfter(i);
                }
            }

            (MountCursor[] cursors, bool isFinished) = await read.ConfigureAwait(false);
            foreach (MountCursor cursor in cursors)
            {
                _count += cursor.Counted;
                _coverage.AddRange(cursor.Coverage);
                _failures[cursor.Mount] = cursor.Failure;
                _pins.Remove(cursor.Mount.Id);
                if (cursor.Pin is { } pin)
                {
                    _pins.Add(cursor.Mount.Id, pin);
                }
            }

            if (!isFinished)
            {
                return EndAtLastItem(mounts);
            }
        }

        return new(_items, _count, new(_coverage), null);
    }

    private MountCursor[] Open(Segment segment)
    {
        RangeQuery part = new(segment.Range)
        {
            Reverse = query.Reverse,
            KeysOnly = query.KeysOnly || query.CountOnly,
            WithDeadlines = query.WithDeadlines,
        };
        IReadOnlyList<KeyRange> visible = rights?.ReadableParts(segment.Range) ?? [segment.Range];
        return Array.ConvertAll(segment.Mounts, mount => new MountCursor(router, mount, part, visible, options)
        {
            // The members of a union may have the same keys.
            MayCount = query.CountOnly && segment.Mounts.Length == 1,
            Pin = _pins.GetValueOrDefault(mount.Id),
            Failure = _failures.GetValueOrDefault(mount),
        });
    }

    private TimeSpan PatienceFor(Segment segment)
    {
        TimeSpan timeout = segment.Mounts.SelectMany(mount => mount.Sources).Min(source => source.Timeout);
        return (options.Deadline is { Ticks: > 0 } deadline && deadline < timeout ? deadline : timeout) / 10;
    }

    // Finished means that the cursors reached their end before the page was full.
    private async Task<(MountCursor[] Cursors, bool IsFinished)> ReadSegmentAsync(
        Task<MountCursor[]> opening, CancellationToken cancellationToken)
    {
        MountCursor[] cursors = await opening.ConfigureAwait(false);
        KeyMerge<MountCursor> merge = new(cursors, query.Reverse, FillAsync);
        while (_items.Count < query.Limit && await merge.PeekAsync().ConfigureAwait(false) is { } next
            && TryAdd(next.Current))
        {
            merge.Advance();
        }

        return (cursors, merge.IsFinished);

        Task FillAsync(MountCursor cursor) => cursor.FillAsync(
            query.CountOnly ? MaxSourceItems : Math.Min(query.Limit - _items.Count, MaxSourceItems), cancellationToken);
    }

    private bool TryAdd(KeyValueItem item)
    {
        if (!query.CountOnly)
        {
            item = query.KeysOnly ? item with { Value = default, Table = null } : rights?.MaskItem(item) ?? item;
            _bytes += SizeOf(item);
            if (_bytes > MaxBytes && _items.Count > 0)
            {
                return false;
            }

            _items.Add(item);
        }

        _count++;
        return true;
    }

    // Whatever was read beyond the last item belongs to the next page, which reads it again.
    private FederatedPage EndAtLastItem(MountTable mounts)
    {
        KeyRange passed = query.Range.Until(KeyRange.Key(_items[^1].Key), query.Reverse);
        List<CoverageEntry> coverage = [];
        foreach (CoverageEntry entry in _coverage)
        {
            if (entry.Range.Intersect(passed) is { } range)
            {
                coverage.Add(entry with { Range = range });
            }
        }

        HashSet<ulong> ahead = query.Range.Beyond(passed, query.Reverse) is { } rest
            ? [.. mounts.Split(rest).SelectMany(segment => segment.Mounts).Select(mount => mount.Id)]
            : [];

        // A state that was only read ahead appears in no coverage, so it must not bind the next page.
        Dictionary<ulong, Pin> pins = _pins.Where(pin => ahead.Contains(pin.Key)
            && (pin.Value.Origin is not { } origin || origin.Range.Intersect(passed) is not null)).ToDictionary();
        return new(_items, _count, new(coverage), ResumeToken.Encode(query, _items[^1].Key, pins));
    }
}
