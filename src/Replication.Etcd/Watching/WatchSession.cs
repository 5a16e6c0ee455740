using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Members;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Kv.Watching;

namespace Replication.Etcd.Watching;

/// <summary>Serves one stream of etcd's watch protocol from the store's dispatcher.</summary>
/// <remarks>One loop sends every response, without a queue in between, so a slow client holds one batch at most.
/// </remarks>
internal sealed class WatchSession(
    EtcdStore store, WatchTurns turns, EtcdStream<WatchRequest, WatchResponse> stream, EtcdCall call)
{
    private const long NoWatch = -1;
    private const int MaxQueuedRequests = 16;
    private const int MaxFreeRequestBytes = 512;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    private readonly Channel<Queued> _requests = Channel.CreateBounded<Queued>(MaxQueuedRequests);
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(1);
    private volatile Exception? _readFailure;
    private bool _hasTicked;

    // Only the loop uses these.
    private readonly Dictionary<long, ServedWatch> _watches = [];
    private readonly HashSet<ServedWatch> _wantProgress = [];
    private readonly List<StoreWatch> _listed = [];
    private readonly EventSender _events = new(store, turns, stream.WriteAsync, call);
    private WatchSet? _set;
    private AccessPolicy? _checkedPolicy;
    private long _nextId;
    private long _progressRequests;

    private WatchSet Set => _set ??= store.Store.Watches.OpenSet(Signal);

    private AccessPolicy? Policy => call.Caller?.Access.Policy;

    public async Task RunAsync()
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(call.Token);
        using ITimer timer = store.Time.CreateTimer(_ => Tick(), null, ProgressInterval, ProgressInterval);
        Task reading = ReadRequestsAsync(ended.Token);
        try
        {
            while (_readFailure is null)
            {
                await _signal.Reader.ReadAsync(call.Token).ConfigureAwait(false);
                await RunRoundAsync().ConfigureAwait(false);
                if (_signal.Reader.Count > 0 || _requests.Reader.Count > 0)
                {
                    // A watch that catches up shares the thread with other work.
                    Signal();
                    await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                }
            }

            throw _readFailure;
        }
        finally
        {
            _set?.Dispose();
            await ended.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(false);
        }
    }

    // Go's client recognizes this form.
    private static string ReasonOf(RpcException error) =>
        $"rpc error: code = {error.StatusCode} desc = {error.Status.Detail}";

    private void Signal() => _signal.Writer.TryWrite(true);

    private void Tick()
    {
        Volatile.Write(ref _hasTicked, true);
        Signal();
    }

    // The watches continue after the client has closed its half.
    private async Task ReadRequestsAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await stream.ReadAsync(cancellationToken).ConfigureAwait(false) is { } request)
            {
                // A request counts until it has left the queue. The stream's own cost covers small ones.
                int bytes = request.CalculateSize() is > MaxFreeRequestBytes and int size ? size : 0;
                if (bytes > 0 && !store.Memory.Calls.TryAdd(bytes, CallPriority.Ordinary))
                {
                    throw new RequestMemoryException($"A watch request of {bytes} bytes does not fit.", canRetry: true);
                }

                try
                {
                    await EnqueueAsync(request, awaitsExecution: bytes > 0, cancellationToken).ConfigureAwait(false);
                }
                finally
                {
                    store.Memory.Calls.Remove(bytes);
                }
            }
        }
        catch (Exception e)
        {
            _readFailure = e;
            Signal();
        }
    }

    private async Task EnqueueAsync(WatchRequest request, bool awaitsExecution, CancellationToken cancellationToken)
    {
        if (request.CreateRequest is not null && LeaderMonitor.HasLeader(store))
        {
            await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        }

        TaskCompletionSource? done = awaitsExecution ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;
        await _requests.Writer.WriteAsync(new(request, done), cancellationToken).ConfigureAwait(false);
        Signal();
        await (done?.Task.WaitAsync(cancellationToken) ?? Task.CompletedTask).ConfigureAwait(false);
    }

    // A follower may not have applied the client's own last write or compaction yet.
    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        try
        {
            await store.Replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException)
        {
            // As in etcd, a watch needs no quorum.
        }
    }

    private async Task RunRoundAsync()
    {
        // A progress request is answered before later requests run, unless a watch is far behind.
        for (int i = 0; i < MaxQueuedRequests && _requests.Reader.TryRead(out Queued next); i++)
        {
            await ExecuteAsync(next.Request).ConfigureAwait(false);
            next.Done?.SetResult();
            if (next.Request.ProgressRequest is not null)
            {
                _progressRequests++;
                break;
            }
        }

        await StepLoop.LeaveAsync();
        Set.BeginRound(_listed);
        store.RequireServing();
        if (Interlocked.Exchange(ref _hasTicked, false))
        {
            ListDueWatches();
        }

        foreach (StoreWatch listed in _listed)
        {
            // A watch may be listed twice, and end in between.
            if (listed.State is ServedWatch watch)
            {
                await AdvanceAsync(watch).ConfigureAwait(false);
            }
        }

        if (_progressRequests > 0)
        {
            await AnswerProgressRequestsAsync().ConfigureAwait(false);
        }
    }

    private void ListDueWatches()
    {
        foreach (ServedWatch watch in _wantProgress)
        {
            (watch.IsProgressDue, watch.IsQuiet) = (watch.IsQuiet, true);
        }

        AccessPolicy? policy = Policy;
        IEnumerable<ServedWatch> due =
            policy == _checkedPolicy ? _wantProgress.Where(watch => watch.IsProgressDue) : _watches.Values;
        _listed.AddRange(due.Select(watch => watch.Source));
        _checkedPolicy = policy;
    }

    private async Task AnswerProgressRequestsAsync()
    {
        Set.FindLagging(_listed);

        // A client resumes after the reported revision, which must not move a future start back.
        long revision = Set.Position.Revision;
        bool mayReport = _listed.Count == 0 && _watches.Count > 0
            && _watches.Values.All(watch => watch.StartRevision <= revision);
        for (; _progressRequests > 0 && _listed.Count == 0; _progressRequests--)
        {
            await (mayReport ? SendProgressAsync(NoWatch, revision) : Task.CompletedTask).ConfigureAwait(false);
        }
    }

    private Task ExecuteAsync(WatchRequest request) => request switch
    {
        { CreateRequest: { } create } => CreateAsync(create),
        { CancelRequest.WatchId: long id } when _watches.TryGetValue(id, out ServedWatch? watch) => CancelAsync(watch),
        _ => Task.CompletedTask,
    };

    private async Task CreateAsync(WatchCreateRequest request)
    {
        await StepLoop.LeaveAsync();
        StoreHead head = store.RequireServing();
        (ServedWatch? watch, string refusal) = Open(request, head);
        await stream.WriteAsync(new()
        {
            Header = store.Header(head.Revision),
            WatchId = watch?.Id ?? NoWatch,
            Created = true,
            Canceled = watch is null,
            CancelReason = refusal,
        }).ConfigureAwait(false);
        long oldest = Math.Max(head.OldestChange, head.OldestEtcdRevision);
        if (watch is { StartRevision: not 0 } && watch.StartRevision < oldest)
        {
            await CancelAsync(watch, compactRevision: oldest).ConfigureAwait(false);
        }
    }

    private (ServedWatch? Watch, string Refusal) Open(WatchCreateRequest request, StoreHead head)
    {
        if (EtcdRanges.Of(request.Key.IsEmpty ? ByteString.CopyFrom(0) : request.Key, request.RangeEnd) is not { } keys)
        {
            return (null, "mvcc: watcher range is empty");
        }

        if (request.WatchId == NoWatch || (request.WatchId != 0 && _watches.ContainsKey(request.WatchId)))
        {
            return (null, "mvcc: duplicate watch ID provided on the WatchStream");
        }

        try
        {
            keys.Validate();
            AccessPolicy? policy = Policy;
            call.Access?.All(AccessRights.Read, keys, unmasked: true);
            long id = request.WatchId == 0 ? NextId() : request.WatchId;
            ChangeQuery query = new(keys)
            {
                FromRevision = request.StartRevision == 0 ? head.Revision + 1 : request.StartRevision,
                IncludePrevious = request.PrevKv,
            };
            StoreWatch source = Set.Add(query, FindStart(query, head), state: null);
            ServedWatch watch = new(id, request, source, policy);
            source.State = watch;
            _watches.Add(id, watch);
            if (request.ProgressNotify)
            {
                _wantProgress.Add(watch);
            }

            return (watch, "");
        }
        catch (Exception e) when (e is AccessDeniedException or KeyValueStoreException or ArgumentException)
        {
            return (null, ReasonOf(EtcdErrors.From(e)!));
        }
    }

    private long NextId()
    {
        while (_watches.ContainsKey(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    private HistoryMark FindStart(ChangeQuery query, StoreHead head)
    {
        long after = Math.Min(Math.Max(query.FromRevision, 0) - 1, head.Revision);
        try
        {
            return Set.Dispatcher.Feed.Find(after, head);
        }
        catch (KeyValueStoreException e) when (e.Error == StoreError.Compacted)
        {
            // As in etcd, the watch is created and then canceled. No history retains this position.
            return new HistoryMark(after, default, Offset: -1);
        }
    }

    /// <summary>Sends one batch of a watch, its progress, or its end.</summary>
    private async Task AdvanceAsync(ServedWatch watch)
    {
        try
        {
            (long revision, string? refusal) = await _events.SendAsync(watch).ConfigureAwait(false);
            if (refusal is not null)
            {
                // Clients recover from a compaction by reading the keys again.
                await CancelAsync(watch, refusal, compactRevision: revision + 1).ConfigureAwait(false);
            }
            else if (watch.IsProgressDue && revision == Set.Position.Revision && watch.StartRevision <= revision)
            {
                watch.IsProgressDue = false;
                await SendProgressAsync(watch.Id, revision).ConfigureAwait(false);
            }
        }
        catch (KeyValueStoreException e) when (e.Error == StoreError.Compacted)
        {
            await CancelAsync(watch, compactRevision: e.AvailableRevision).ConfigureAwait(false);
        }
        catch (AccessDeniedException)
        {
            await CancelAsync(watch, ReasonOf(EtcdErrors.PermissionDenied())).ConfigureAwait(false);
        }
    }

    private Task SendProgressAsync(long id, long revision) =>
        stream.WriteAsync(new() { Header = store.Header(revision), WatchId = id });

    private Task CancelAsync(ServedWatch watch, string reason = "", long compactRevision = 0)
    {
        Remove(watch);
        return stream.WriteAsync(new()
        {
            // As in etcd, a compacted watch gets no revision: resuming from it would skip the lost events.
            Header = compactRevision > 0 ? store.Header(0) : store.Header(),
            WatchId = watch.Id,
            Canceled = true,
            CancelReason = reason,
            CompactRevision = compactRevision,
        });
    }

    private void Remove(ServedWatch watch)
    {
        _watches.Remove(watch.Id);
        _wantProgress.Remove(watch);
        watch.Source.State = null;
        watch.Source.Dispose();
    }

    private readonly record struct Queued(WatchRequest Request, TaskCompletionSource? Done);
}
