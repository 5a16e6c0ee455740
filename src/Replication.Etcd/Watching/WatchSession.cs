using System.Collections.Concurrent;
using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Replication.Access;
using Replication.Errors;
using Replication.Etcd.Calls;
using Replication.Etcd.Members;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Groups.Shell;
using Replication.Kv;
using Replication.Kv.History;

namespace Replication.Etcd.Watching;

/// <summary>Serves the watches of one stream.</summary>
/// <remarks>One loop reads the history and sends every response, without a queue in between. In each round, no watch
/// reads beyond that round's head. So a progress notification can neither overtake an event nor fall behind one, and a
/// slow client holds one batch at most.</remarks>
internal sealed class WatchSession(
    EtcdStore store, WatchTurns turns, EtcdStream<WatchRequest, WatchResponse> stream, EtcdCall call)
{
    private const long NoWatch = -1;
    private const int MaxQueuedRequests = 16;
    private const int MaxFreeRequestBytes = 512;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    private readonly Channel<Queued> _requests = Channel.CreateBounded<Queued>(MaxQueuedRequests);
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(1);
    private readonly ConcurrentQueue<long> _woken = new();
    private volatile Exception? _readFailure;
    private bool _hasTicked;

    // Only the loop uses these.
    private readonly Dictionary<long, ServedWatch> _watches = [];
    private readonly HashSet<ServedWatch> _awake = [];
    private readonly EventSender _events = new(store, turns, stream.WriteAsync, call);
    private long _nextId;
    private long _progressRequests;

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
                if (_awake.Count > 0 || _requests.Reader.Count > 0)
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
            Array.ForEach([.. _watches.Values], Remove);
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

    private void Wake(long id)
    {
        _woken.Enqueue(id);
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

        CollectAwake();
        StoreHead head = store.RequireServing();
        await AdvanceAsync([.. _awake], head).ConfigureAwait(false);
        if (_progressRequests > 0 && _awake.Count == 0)
        {
            // A waiting watch may have events of which it has not been told yet.
            await AdvanceAsync([.. _watches.Values], head).ConfigureAwait(false);

            // A client resumes after the reported revision, which must not move a future start back.
            bool mayReport = _watches.Count > 0 && _watches.Values.All(watch => watch.StartRevision <= head.Revision);
            for (; _progressRequests > 0 && _awake.Count == 0; _progressRequests--)
            {
                await (mayReport ? SendProgressAsync(NoWatch, head) : Task.CompletedTask).ConfigureAwait(false);
            }
        }
    }

    private void CollectAwake()
    {
        while (_woken.TryDequeue(out long id))
        {
            if (_watches.TryGetValue(id, out ServedWatch? watch))
            {
                _awake.Add(watch);
            }
        }

        if (Interlocked.Exchange(ref _hasTicked, false))
        {
            foreach (ServedWatch watch in _watches.Values)
            {
                (watch.IsProgressDue, watch.IsQuiet) = (watch.WantsProgress && watch.IsQuiet, true);
            }

            _awake.UnionWith(_watches.Values.Where(watch => watch.IsProgressDue || watch.AllowedBy != Policy));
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
            AccessPolicy? policy = Authorize(keys);
            long id = request.WatchId == 0 ? NextId() : request.WatchId;
            ChangeQuery query = new(keys)
            {
                FromRevision = request.StartRevision == 0 ? head.Revision + 1 : request.StartRevision,
                IncludePrevious = request.PrevKv,
            };
            ServedWatch watch =
                new(id, request, keys, store.Store.Watches.Open(query, () => Wake(id))) { AllowedBy = policy };
            _watches.Add(id, watch);
            _awake.Add(watch);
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

    private AccessPolicy? Authorize(KeyRange keys)
    {
        AccessPolicy? policy = Policy;
        call.Access?.All(AccessRights.Read, keys, unmasked: true);
        return policy;
    }

    /// <summary>Sends one batch for each watch. Afterwards, those that have not reached the head are awake.</summary>
    private async Task AdvanceAsync(ServedWatch[] watches, StoreHead head)
    {
        foreach (ServedWatch watch in watches)
        {
            await StepLoop.LeaveAsync();
            try
            {
                watch.AllowedBy = watch.AllowedBy == Policy ? watch.AllowedBy : Authorize(watch.Range);
                await AdvanceAsync(watch, head).ConfigureAwait(false);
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
    }

    private async Task AdvanceAsync(ServedWatch watch, StoreHead head)
    {
        (long revision, string? refusal) = await _events.SendAsync(watch, head).ConfigureAwait(false);
        if (refusal is not null)
        {
            // Clients recover from a compaction by reading the keys again.
            await CancelAsync(watch, refusal, compactRevision: revision + 1).ConfigureAwait(false);
            return;
        }

        if (revision < head.Revision)
        {
            _awake.Add(watch);
            return;
        }

        _awake.Remove(watch);
        watch.Cursor.BeginWait();
        if (watch.IsProgressDue && watch.StartRevision <= head.Revision)
        {
            watch.IsProgressDue = false;
            await SendProgressAsync(watch.Id, head).ConfigureAwait(false);
        }
    }

    private Task SendProgressAsync(long id, StoreHead head) =>
        stream.WriteAsync(new() { Header = store.Header(head.Revision), WatchId = id });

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
        _awake.Remove(watch);
        watch.Cursor.Dispose();
    }

    private readonly record struct Queued(WatchRequest Request, TaskCompletionSource? Done);
}
