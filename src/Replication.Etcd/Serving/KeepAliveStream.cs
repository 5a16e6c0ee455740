using System.Threading.Channels;
using Replication.Etcd.Calls;
using Replication.Etcd.Leases;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;

namespace Replication.Etcd.Serving;

/// <summary>Serves keep-alive streams. A client renews all its leases on one, and each renewal is a log write, so they
/// run concurrently. Responses keep the order of the requests.</summary>
internal sealed class KeepAliveStream(EtcdStore store, LeaseService leases)
{
    private const int MaxPending = 256;

    // A stream's own cost covers this many renewals, so it makes progress whatever others hold.
    private const int OwnSlots = 4;
    private const int RenewalBytes = 1 << 10;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RetryLimit = TimeSpan.FromSeconds(7);

    // Further renewals count as calls. Their own limit keeps streams that nobody reads from blocking other calls.
    private readonly CallAllowance _shared = new(store.Memory.Calls.LimitBytes / 16);

    public async Task RunAsync(EtcdStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream, EtcdCall call)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(call.Token);
        using SemaphoreSlim own = new(OwnSlots);
        var pending = Channel.CreateBounded<(Task<LeaseKeepAliveResponse> Response, bool IsShared)>(MaxPending);
        Task reading = ReadAsync(call with { Token = ended.Token });
        try
        {
            await foreach (var renewal in pending.Reader.ReadAllAsync(call.Token).ConfigureAwait(false))
            {
                try
                {
                    await stream.WriteAsync(await renewal.Response.ConfigureAwait(false)).ConfigureAwait(false);
                }
                finally
                {
                    Release(own, renewal.IsShared);
                }
            }

            await reading.ConfigureAwait(false);
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            while (pending.Reader.TryRead(out var renewal))
            {
                await ((Task)renewal.Response).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Release(own, renewal.IsShared);
            }
        }

        async Task ReadAsync(EtcdCall inner)
        {
            try
            {
                while (await pending.Writer.WaitToWriteAsync(inner.Token).ConfigureAwait(false)
                    && await stream.ReadAsync(inner.Token).ConfigureAwait(false) is { ID: long id })
                {
                    bool isShared = await TakeAsync(own, inner.Token).ConfigureAwait(false);

                    // The received message may be padded with unknown fields.
                    pending.Writer.TryWrite((RenewAsync(new() { ID = id }, inner), isShared));
                }
            }
            finally
            {
                pending.Writer.Complete();
            }
        }
    }

    // Returns whether the slot is a shared one.
    private async ValueTask<bool> TakeAsync(SemaphoreSlim own, CancellationToken cancellationToken)
    {
        if (own.CurrentCount == 0 && _shared.TryAdd(RenewalBytes, CallPriority.Essential))
        {
            store.Memory.Calls.Add(RenewalBytes);
            return true;
        }

        await own.WaitAsync(cancellationToken).ConfigureAwait(false);
        return false;
    }

    private void Release(SemaphoreSlim own, bool isShared)
    {
        if (isShared)
        {
            _shared.Remove(RenewalBytes);
            store.Memory.Calls.Remove(RenewalBytes);
        }
        else
        {
            own.Release();
        }
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(LeaseKeepAliveRequest request, EtcdCall call)
    {
        long startedAt = store.Time.GetTimestamp();
        while (true)
        {
            try
            {
                return await leases.KeepAliveAsync(request, call).ConfigureAwait(false);
            }
            catch (Exception e) when (store.Time.GetElapsedTime(startedAt) < RetryLimit
                && (EtcdErrors.IsElection(e) || e is WriteFailedException { Outcome: WriteOutcome.Indeterminate }))
            {
                // Renewing twice is harmless.
                await Task.Delay(RetryDelay, store.Time, call.Token).ConfigureAwait(false);
            }
        }
    }
}
