using System.Collections.Concurrent;
using System.Threading.Channels;
using Replication.Access;
using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Kv.Watching;

namespace Replication.Grpc.Api;

/// <summary>Serves the watches of one stream from the dispatchers of this node's stores. Thread-safe.</summary>
/// <remarks>One loop owns all state, and waits only for the stream. A watch that needs credit or memory is paused, so
/// it delays no other.</remarks>
internal sealed class WatchLoop : IAsyncDisposable
{
    private const int TicksPerMark = 2;

    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(1);
    private readonly ConcurrentQueue<(LocalWatch Watch, Action<LocalWatch> Step)> _inbox = new();
    private readonly Dictionary<KeyValueStore, Feed> _feeds = [];
    private readonly List<StoreWatch> _listed = [];
    private readonly List<LocalWatch> _ready = [];
    private readonly HashSet<LocalWatch> _due = [];
    private readonly WatchSender _sender;
    private readonly AccessController? _access;
    private readonly ProgressSchedule _progress;
    private readonly Action<LocalWatch> _sendNext;
    private readonly Task _running;
    private AccessPolicy? _policy;
    private bool _hasTicked;
    private long _ticks;

    public WatchLoop(WatchSender sender, AccessController? access, TimeProvider time)
    {
        (_sender, _access, _progress, _sendNext) = (sender, access, new(time, Signal), SendNext);
        _running = RunAsync();
    }

    /// <summary>Serves a watch until it fails or is canceled, and throws the reason.</summary>
    public async Task ServeAsync(LocalWatch watch)
    {
        CancellationToken token = watch.Output.Canceled;
        watch.Authorize();
        HistoryMark start = await watch.Store.Watches.SeekAsync(watch.Query, token).ConfigureAwait(false);
        Post(watch, _ => Start(watch, start));
        using CancellationTokenRegistration stop =
            token.Register(() => Post(watch, _ => End(watch, new OperationCanceledException(token))));
        try
        {
            await watch.Ended.Task.ConfigureAwait(false);
        }
        finally
        {
            if (watch.Pause is { } pause)
            {
                watch.Output.Cancel();
                await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            watch.Output.Memory.Dispose();
        }
    }

    /// <summary>Checks the leaders and the policy, and sends marks. Call it once a second.</summary>
    public void Tick()
    {
        Volatile.Write(ref _hasTicked, true);
        Signal();
    }

    /// <summary>Stops the loop. All its watches must have ended.</summary>
    public async ValueTask DisposeAsync()
    {
        _signal.Writer.TryComplete();
        await _running.ConfigureAwait(false);
        _progress.Dispose();
    }

    private void Signal() => _signal.Writer.TryWrite(true);

    private void Post(LocalWatch watch, Action<LocalWatch> step)
    {
        _inbox.Enqueue((watch, step));
        Signal();
    }

    private async Task RunAsync()
    {
        while (await _signal.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            _signal.Reader.TryRead(out _);
            try
            {
                await RunRoundAsync().ConfigureAwait(false);
            }
            catch (Exception e)
            {
                Array.ForEach(AllWatches(), watch => End(watch, e));
                await _sender.FlushAsync().ConfigureAwait(false);
            }

            if (_signal.Reader.Count > 0)
            {
                // A busy stream shares its thread with other work.
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }
        }
    }

    private async ValueTask RunRoundAsync()
    {
        _sender.Now = _progress.Now;
        for (int left = _inbox.Count; left > 0 && _inbox.TryDequeue(out var next); left--)
        {
            Run(next.Watch, next.Step);
        }

        await _sender.FlushAsync().ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        bool isTick = Interlocked.Exchange(ref _hasTicked, false);
        CollectReady(isTick);
        await SendAsync(_ready).ConfigureAwait(false);

        _progress.CollectDue(_sender.Now, _due);
        await SendAsync(_due).ConfigureAwait(false);

        if (isTick && ++_ticks % TicksPerMark == 0)
        {
            foreach (Feed feed in _feeds.Values)
            {
                Mark(feed);
            }

            await _sender.FlushAsync().ConfigureAwait(false);
        }
    }

    private void CollectReady(bool checksLeader)
    {
        if (_access?.Policy is { } policy && policy != _policy)
        {
            _policy = policy;
            Array.ForEach(AllWatches(), watch => Run(watch, static each => each.Authorize()));
        }

        foreach (Feed feed in _feeds.Values)
        {
            if (checksLeader)
            {
                feed.Set.CheckLeader();
            }

            feed.Set.BeginRound(_listed);
            foreach (StoreWatch source in _listed)
            {
                _ready.Add((LocalWatch)source.State!);
            }

            _listed.Clear();
        }
    }

    private async ValueTask SendAsync(ICollection<LocalWatch> watches)
    {
        foreach (LocalWatch watch in watches)
        {
            await StepLoop.LeaveAsync();
            Run(watch, _sendNext);
            if (_sender.IsFull)
            {
                await _sender.FlushAsync().ConfigureAwait(false);
            }
        }

        watches.Clear();
        await _sender.FlushAsync().ConfigureAwait(false);
    }

    // A paused watch may still be sending a batch that it has taken.
    private void Mark(Feed feed)
    {
        feed.Set.FindLagging(_listed);
        HashSet<StoreWatch> lagging = [.. _listed];
        _listed.Clear();
        StorePosition position = feed.Set.Position;
        _sender.Mark(
            feed.Watches.Where(watch => watch.Revision < position.Revision && watch.Output.AcceptsMarks
                && watch.Pause is null && !lagging.Contains(watch.Source!)),
            position);
    }

    private LocalWatch[] AllWatches() => [.. _feeds.Values.SelectMany(feed => feed.Watches)];

    private void Run(LocalWatch watch, Action<LocalWatch> step)
    {
        try
        {
            if (!watch.HasEnded)
            {
                step(watch);
            }
        }
        catch (Exception e)
        {
            End(watch, e);
        }
    }

    private void Start(LocalWatch watch, HistoryMark start)
    {
        watch.Authorize();
        if (!_feeds.TryGetValue(watch.Store, out Feed? feed))
        {
            _feeds[watch.Store] = feed = new(watch.Store.Watches.OpenSet(Signal), []);
        }

        feed.Watches.Add(watch);
        watch.Source = feed.Set.Add(watch.Query, start, watch);
        ContinueAfter(watch, _sender.Start(watch));
        _progress.Add(watch);
    }

    private void SendNext(LocalWatch watch)
    {
        if (watch.Pause is null)
        {
            ContinueAfter(watch, _sender.SendNext(watch));
        }
        else
        {
            watch.Source!.ThrowIfFailed();
        }
    }

    // Pauses a watch until its work is done and it has credit.
    private void ContinueAfter(LocalWatch watch, Task work)
    {
        if (!work.IsCompletedSuccessfully || !watch.Output.HasCredit || watch.HasReserved)
        {
            watch.Source!.IsPaused = true;
            watch.Pause = PauseAsync(watch, work);
        }
    }

    private async Task PauseAsync(LocalWatch watch, Task work)
    {
        try
        {
            await work.ConfigureAwait(false);
            await watch.Output.WaitForCreditAsync().ConfigureAwait(false);
            Post(watch, Resume);
        }
        catch (Exception e)
        {
            Post(watch, _ => End(watch, e));
        }
    }

    private void Resume(LocalWatch watch)
    {
        (watch.Pause, watch.Source!.IsPaused) = (null, false);

        // The dispatcher may not list it, and memory that it has waited for must not stay reserved.
        if (watch.IsProgressDue || watch.HasReserved)
        {
            _due.Add(watch);
        }
    }

    private void End(LocalWatch watch, Exception reason)
    {
        watch.HasEnded = true;
        _progress.Remove(watch);
        watch.Source?.Dispose();
        if (_feeds.TryGetValue(watch.Store, out Feed? feed) && feed.Watches.Remove(watch) && feed.Watches.Count == 0)
        {
            _feeds.Remove(watch.Store);
            feed.Set.Dispose();
        }

        watch.Ended.TrySetException(reason);
    }

    private sealed record Feed(WatchSet Set, HashSet<LocalWatch> Watches);
}
