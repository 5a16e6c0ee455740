using System.Threading.Channels;
using Replication.Etcd.Calls;
using Replication.Etcd.Leases;
using Replication.Etcd.Protocol;
using Replication.Primitives;

namespace Replication.Etcd.Serving;

/// <summary>Serves keep-alive streams. A client renews all its leases on one, and each renewal is a log write, so they
/// run concurrently. Responses keep the order of the requests.</summary>
internal sealed class KeepAliveStream(EtcdStore store, LeaseService leases)
{
    private const int MaxPending = 256;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RetryLimit = TimeSpan.FromSeconds(7);

    public async Task RunAsync(EtcdStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream, EtcdCall call)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(call.Token);
        var pending = Channel.CreateBounded<Task<LeaseKeepAliveResponse>>(MaxPending);
        Task reading = ReadAsync(call with { Token = ended.Token });
        try
        {
            await foreach (var renewal in pending.Reader.ReadAllAsync(call.Token).ConfigureAwait(false))
            {
                await stream.WriteAsync(await renewal.ConfigureAwait(false)).ConfigureAwait(false);
            }

            await reading.ConfigureAwait(false);
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            while (pending.Reader.TryRead(out var renewal))
            {
                await ((Task)renewal).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        async Task ReadAsync(EtcdCall inner)
        {
            try
            {
                while (await pending.Writer.WaitToWriteAsync(inner.Token).ConfigureAwait(false)
                    && await stream.ReadAsync(inner.Token).ConfigureAwait(false) is { } request)
                {
                    pending.Writer.TryWrite(RenewAsync(request, inner));
                }
            }
            finally
            {
                pending.Writer.Complete();
            }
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
