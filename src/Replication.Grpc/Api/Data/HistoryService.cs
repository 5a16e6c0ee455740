using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;
using Replication.Sessions;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>replication.v1.History</c>.</summary>
internal sealed class HistoryService(
    KeyValueApi api, ISharedStreamForwarder forwarder, TimeProvider time, ILogger logger) : History.HistoryBase
{
    private readonly ChangeEncoder _encoder = new();

    public override Task Watch(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context)
    {
        CancellationToken token = context.WorkToken();
        MemoryReservation memory = CallMemory.Of(context).Response;
        return context.ResetOnStopAsync(RunWatchAsync(api.For(context), request, store =>
            new ChangeSender(store, memory, batch => SendAsync(responseStream, batch, token), token)
                .WatchAsync(request.ToStore())));
    }

    public override Task WatchMany(
        IAsyncStreamReader<WatchCommands> requestStream, IServerStreamWriter<WatchEvents> responseStream,
        ServerCallContext context)
    {
        KeyValueApi view = api.For(context);
        CallOrigin origin = new(context.GetHttpContext(), Caller.Of(context));
        ServedWatches watches = new(RouteAsync, responseStream, CallMemory.Of(context), logger, context.WorkToken());
        return context.ResetOnStopAsync(watches.ServeAsync(requestStream, _encoder, origin.Caller?.Access, time));

        Task RouteAsync(WatchLoop loop, ChangesRequest request, WatchOutput output) =>
            forwarder.WatchAsync(origin, request, output, () => RunWatchAsync(view, request, _ =>
            {
                // The watch applies the caller's rights itself.
                KeyValueStore store = view.Calls.StoreOf(request.Group).Replica!;
                return loop.ServeAsync(new(store, view.Calls.Caller, request, output));
            }));
    }

    public override Task ReadChanges(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context)
    {
        CancellationToken token = context.WorkToken();
        MemoryReservation memory = CallMemory.Of(context).Response;
        return api.For(context).Calls.ReadStoreAsync(request.Group, store =>
            new ChangeSender(store, memory, batch => SendAsync(responseStream, batch, token), token)
                .ReadAsync(request.ToStore()));
    }

    public override Task<CompactResponse> Compact(CompactRequest request, ServerCallContext context) =>
        CompactAsync(request, stamp: null, context);

    public async Task<CompactResponse> CompactAsync(
        CompactRequest request, WriteStamp? stamp, ServerCallContext context)
    {
        await api.For(context).Calls.ExecuteAsync(
            request.Group, () => new StoreRequest.Compact(request.Revision), stamp, context.ShortWorkToken())
            .ConfigureAwait(false);
        return new();
    }

    public override async Task<HoldResponse> Hold(HoldRequest request, ServerCallContext context)
    {
        await api.For(context).Calls.ExecuteAsync(
            request.Group,
            () => new StoreRequest.HoldHistory(request.HoldId, request.Revision, Durations.FromMs(request.DurationMs)),
            stamp: null, context.ShortWorkToken()).ConfigureAwait(false);
        return new();
    }

    private static async Task SendAsync(
        IServerStreamWriter<ChangesResponse> stream, ChangeBatch batch, CancellationToken token)
    {
        foreach (ChangesResponse response in ChangeConversions.Split(batch))
        {
            response.Header?.AddSessionToken();
            await stream.WriteAsync(response, token).ConfigureAwait(false);
        }
    }

    private static Task<bool> RunWatchAsync(
        KeyValueApi view, ChangesRequest request, Func<IKeyValueStore, Task> watch) =>
        view.Calls.ReadStoreAsync<bool>(request.Group, async store =>
        {
            await watch(store).ConfigureAwait(false);
            throw new ObjectDisposedException(request.Group);
        });
}
