using Replication.Federation.Routing;

namespace Replication.Federation.Scanning;

/// <summary>Starts the later segments of a page while one is slow, so that the timeouts of hung mounts overlap.
/// </summary>
/// <param name="segments">The segments in scan order.</param>
/// <param name="open">Creates the cursors of a segment.</param>
/// <param name="cancellationToken">Cancels the page.</param>
internal sealed class Lookahead(
    Segment[] segments, Func<Segment, MountCursor[]> open, CancellationToken cancellationToken) : IAsyncDisposable
{
    // The page may never reach these segments, so each reads little.
    private const int MaxItems = 32;
    private const int MaxSegments = 64;

    private readonly Dictionary<int, (MountCursor[] Cursors, Task Fill)> _started = [];
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

    /// <summary>Gets the cursors of a segment, with what was read ahead.</summary>
    public async Task<MountCursor[]> OpenAsync(int index)
    {
        if (!_started.TryGetValue(index, out var early))
        {
            return open(segments[index]);
        }

        await early.Fill.ConfigureAwait(false);
        return early.Cursors;
    }

    /// <summary>Starts the segments after the one that is being read.</summary>
    public void StartAfter(int index)
    {
        // A mount's later segments wait for the revision, or the failure, of its first.
        HashSet<Mount> seen = [];
        for (int i = 0; i < segments.Length && i <= index + MaxSegments; i++)
        {
            if (seen.Add(segments[i].Mounts[0]) && i > index && !_started.ContainsKey(i))
            {
                MountCursor[] cursors = open(segments[i]);
                _started[i] = (cursors, Task.WhenAll(cursors.Select(each => each.FillAsync(MaxItems, _stop.Token))));
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_started.Values.Select(early => early.Fill))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
