using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>Reads one batch of changes. A revision can be very large, so the timeout applies per fragment.</summary>
internal sealed class ReadChangesMethod(TimeProvider time) : IRemoteMethod<ChangesRequest, ChangeBatch>
{
    public RemoteMethod Descriptor => StoreMethods.ReadChanges;

    public async ValueTask<ChangeBatch> CallAsync(
        NodeConnection node, ChangesRequest request, bool isPipelined, CallLimits options)
    {
        TimeSpan timeout = options.Timeout ?? Timeout.InfiniteTimeSpan;
        using CancellationTokenSource end = new(timeout, time);
        using CancellationTokenRegistration link = options.CancellationToken.Register(end.Cancel);
        CallAttempt attempt = CallAttempt.Begin(isUnary: true, () => end.CancelAfter(timeout));
        try
        {
            using AsyncServerStreamingCall<ChangesResponse> call =
                node.Channel.History.ReadChanges(request, cancellationToken: end.Token);
            List<KeyValueChange> changes = [];
            ChangeBatch? batch = null;
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                batch = ChangeConversions.Join(changes, call.ResponseStream.Current);
                end.CancelAfter(timeout);
            }

            return batch ?? throw new IOException("The stream ended before the last fragment.");
        }
        catch (Exception e)
        {
            CallException failure = attempt.Fail(e, end.IsCancellationRequested);

            // The thread that canceled the call or disposed the channel may hold a lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            options.CancellationToken.ThrowIfCancellationRequested();
            throw failure;
        }
    }
}
