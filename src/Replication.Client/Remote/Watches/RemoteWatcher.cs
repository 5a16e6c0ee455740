using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Invoking;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Runs the watches of a store, and resumes each after its last whole batch when its node fails.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class RemoteWatcher(string name, RemoteCaller caller, StoreCalls calls)
{
    private const int SlowRetry = 4;
    private static readonly RetrySchedule Resumes = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(1));

    // During an outage only this many watches look for a node.
    private readonly SemaphoreSlim _resuming = new(128);

    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken token) =>
        RunAsync(ChangeQuery.Validated(query), token);

    private async IAsyncEnumerable<ChangeBatch> RunAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken token)
    {
        // Otherwise a partitioned node would look like an idle store.
        WatchPosition position = new(query with { RequireLeader = true });
        ChangesRequest request = position.Query.ToApi(name);
        StartMethod start = new(acceptsMarks: query.ProgressInterval is null, caller.Time);

        // The start fails like any read, so that a wrong address does not look like an idle store.
        RemoteResult<WatchSubscription> started =
            await caller.CallAsync(start, request, token).ConfigureAwait(false);
        while (true)
        {
            using WatchSubscription watch = started.Response ?? throw calls.ReadFailure(started, token);
            using CancellationTokenRegistration stop = token.Register(watch.Interrupt);
            bool isDetour = false;
            while (!isDetour && await watch.WaitAsync().ConfigureAwait(false))
            {
                token.ThrowIfCancellationRequested();
                if (watch.Take() is not { } batch)
                {
                    continue;
                }

                isDetour = position.HasBegun && caller.IsDetour(name, started.Endpoint!);
                bool isWanted = position.Advance(batch);
                if (isWanted)
                {
                    yield return batch;
                }
            }

            token.ThrowIfCancellationRequested();
            if (!isDetour && watch.FinalMark() is { } mark)
            {
                position.Advance(mark);
            }

            request = position.Query.ToApi(name);
            if (!isDetour)
            {
                await LeaveAsync(started.Endpoint!, watch.Failure!, request, query.RequireLeader, token)
                    .ConfigureAwait(false);
            }

            started = await ResumeAsync(start, request, query.RequireLeader, token).ConfigureAwait(false);
        }
    }

    /// <summary>Throws if a failure ends the watch. Otherwise prepares to resume it elsewhere.</summary>
    private async Task LeaveAsync(
        Endpoint node, CallException failure, ChangesRequest request, bool requireLeader, CancellationToken token)
    {
        RemoteResult<WatchSubscription> ended = new() { Failure = failure, Error = ErrorDetails.Find(failure) };
        if (ended.Error is { Moved: true })
        {
            caller.StreamFailed(node, ended.Error);
            return;
        }

        bool needsLeader = requireLeader && ended.Error?.Reason is RejectReason.NoQuorum or RejectReason.NotLeader;
        if (!MayRetry(ended) || (needsLeader && caller.HasOneEndpoint))
        {
            throw calls.ReadFailure(ended, token);
        }

        if (ended.Error?.Reason != RejectReason.CredentialsExpired)
        {
            caller.StreamFailed(node, ended.Error);
        }

        int retry = ended.Error?.Reason == RejectReason.Overloaded ? SlowRetry : 0;
        await Task.Delay(Resumes.DelayOf(retry), caller.Time, token).ConfigureAwait(false);
        if (needsLeader)
        {
            await ProbeAsync(request.Keys, token).ConfigureAwait(false);
        }
    }

    // A linearizable read fails unless some node has a leader. The watched keys are ones that the caller may read.
    private async Task ProbeAsync(KeySelector keys, CancellationToken token)
    {
        RangeRequest probe = new() { Group = name, Query = new() { Keys = keys, Limit = 1, KeysOnly = true } };
        var read = await caller.CallAsync(KeyValueMethods.Range, probe, token).ConfigureAwait(false);

        // These refusals come only after a leader has confirmed the read.
        if (read.Response is null
            && read.Error is not ({ Reason: RejectReason.NotPrimary } or { StoreError: StoreErrorCode.NotMergeable }))
        {
            throw calls.ReadFailure(read, token);
        }
    }

    private async Task<RemoteResult<WatchSubscription>> ResumeAsync(
        StartMethod start, ChangesRequest request, bool requireLeader, CancellationToken token)
    {
        if (requireLeader)
        {
            return await caller.CallAsync(start, request, token).ConfigureAwait(false);
        }

        await _resuming.WaitAsync(token).ConfigureAwait(false);
        try
        {
            for (long retry = SlowRetry; ; retry++)
            {
                RemoteResult<WatchSubscription> result =
                    await caller.CallAsync(start, request, token).ConfigureAwait(false);
                if (!MayRetry(result) || result.Error?.Reason == RejectReason.UnknownGroup)
                {
                    return result;
                }

                // Includes TooManyWatchers: a node may still count this watch on a broken connection.
                await Task.Delay(Resumes.DelayOf(retry), caller.Time, token).ConfigureAwait(false);
            }
        }
        finally
        {
            _resuming.Release();
        }
    }

    // An internal error of the node would probably recur at the same revision, so the caller must see it.
    private bool MayRetry(in RemoteResult<WatchSubscription> result) =>
        result is { IsCancelled: false, Failure: { } failure } && !caller.IsDisposed
        && failure is not { IsFromServer: true, StatusCode: StatusCode.Unknown }
        && FailureVerdict.Of(failure, result.Error).IsTemporary;

    /// <summary>Starts a watch on one node and waits for its first response.</summary>
    private sealed class StartMethod(bool acceptsMarks, TimeProvider time)
        : IRemoteMethod<ChangesRequest, WatchSubscription>
    {
        public RemoteMethod Descriptor => StoreMethods.Watch;

        public async ValueTask<WatchSubscription> CallAsync(
            NodeConnection node, ChangesRequest request, bool isPipelined, CallLimits options)
        {
            using CancellationTokenSource end = new(options.Timeout ?? Timeout.InfiniteTimeSpan, time);
            using CancellationTokenRegistration link = options.CancellationToken.Register(end.Cancel);
            WatchSubscription watch = node.StartWatch(request, acceptsMarks);
            try
            {
                bool hasStarted;
                using (end.Token.Register(watch.Interrupt))
                {
                    hasStarted = await watch.WaitAsync().ConfigureAwait(false);
                }

                // An interrupted watch receives nothing more, even if it has started.
                end.Token.ThrowIfCancellationRequested();
                return hasStarted ? watch : throw watch.Failure!;
            }
            catch (Exception e)
            {
                watch.Dispose();
                options.CancellationToken.ThrowIfCancellationRequested();
                throw e as CallException ?? new(StatusCode.DeadlineExceeded, "The deadline of the call has passed.");
            }
        }
    }
}
