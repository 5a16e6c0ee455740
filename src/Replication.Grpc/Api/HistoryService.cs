using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Kv;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>replication.v1.History</c>.</summary>
internal sealed class HistoryService(GroupCalls calls, TimeProvider time, ILogger logger) : History.HistoryBase
{
    public override Task Watch(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context)
    {
        CancellationToken token = context.WorkToken();
        return RunWatchAsync(request, response => SendAsync(responseStream, response, token), token);
    }

    public override Task WatchMany(
        IAsyncStreamReader<WatchCommands> requestStream, IServerStreamWriter<WatchEvents> responseStream,
        ServerCallContext context) =>
        new ServedWatches(RunWatchAsync, responseStream, logger, context.WorkToken()).ServeAsync(requestStream, time);

    public override async Task ReadChanges(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context)
    {
        CancellationToken token = context.WorkToken();
        ChangeBatch batch = await calls.ReadStoreAsync(
            request.Group, store => store.ReadChangesAsync(request.ToStore(), token)).ConfigureAwait(false);
        foreach (ChangesResponse response in ChangeConversions.Split(batch))
        {
            await SendAsync(responseStream, response, token).ConfigureAwait(false);
        }
    }

    public override Task<CompactResponse> Compact(CompactRequest request, ServerCallContext context) =>
        calls.WriteStoreAsync(request.Group, async store =>
        {
            await store.CompactAsync(request.Revision, context.ShortWorkToken()).ConfigureAwait(false);
            return new CompactResponse();
        }).AsTask();

    public override Task<HoldResponse> Hold(HoldRequest request, ServerCallContext context) =>
        calls.WriteStoreAsync(request.Group, async store =>
        {
            TimeSpan duration = Durations.FromMs(request.DurationMs);
            await store.HoldHistoryAsync(request.HoldId, request.Revision, duration, context.ShortWorkToken())
                .ConfigureAwait(false);
            return new HoldResponse();
        }).AsTask();

    private static Task SendAsync(
        IServerStreamWriter<ChangesResponse> stream, ChangesResponse response, CancellationToken token)
    {
        response.Header?.AddSessionToken();
        return stream.WriteAsync(response, token);
    }

    private Task<bool> RunWatchAsync(
        ChangesRequest request, Func<ChangesResponse, Task> send, CancellationToken token) =>
        calls.ReadStoreAsync<bool>(request.Group, async store =>
        {
            await foreach (ChangeBatch batch in store.WatchAsync(request.ToStore(), token).ConfigureAwait(false))
            {
                foreach (ChangesResponse response in ChangeConversions.Split(batch))
                {
                    await send(response).ConfigureAwait(false);
                }
            }

            throw new ObjectDisposedException(request.Group);
        });
}
