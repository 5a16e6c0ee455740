using System.Collections.Concurrent;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>The watches of one <c>WatchMany</c> stream. Each has at most one unconfirmed response.</summary>
/// <param name="run">Runs a watch until it fails or is canceled, and awaits each send.</param>
/// <param name="responses">The response stream.</param>
/// <param name="memory">The memory of that stream.</param>
/// <param name="logger">Receives internal errors.</param>
/// <param name="ending">Fires when the client has gone or the node stops.</param>
internal sealed class ServedWatches(
    Func<ChangesRequest, WatchOutput, Task> run, IServerStreamWriter<WatchEvents> responses, CallMemory memory,
    ILogger logger, CancellationToken ending)
{
    // The state of an idle watch, besides its request and what the store counts.
    private const int WatchBytes = 2 << 10;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<ulong, WatchOutput> _watches = new();
    private readonly BatchWriter<WatchEvent> _events =
        new(events => responses.WriteAsync(new() { Events = { events } }, ending), static () => { });

    public async Task ServeAsync(IAsyncStreamReader<WatchCommands> requests, TimeProvider time)
    {
        _events.Open();
        using ITimer heartbeat = time.CreateTimer(_ => SendHeartbeat(), null, HeartbeatInterval, HeartbeatInterval);
        try
        {
            while (await ReadAsync(requests).ConfigureAwait(false))
            {
                foreach (WatchCommand command in requests.Current.Commands)
                {
                    // Bounds the queue even if a client confirms responses without reading them.
                    await _events.WaitForRoomAsync().ConfigureAwait(false);
                    Execute(command);
                }
            }
        }
        finally
        {
            _events.Close();
            WatchOutput[] open = [.. _watches.Values];
            Array.ForEach(open, watch => watch.Cancel());
            await Task.WhenAll(open.Select(watch => watch.Running)).ConfigureAwait(false);
            await _events.DrainAsync().ConfigureAwait(false);
        }
    }

    // A client that hangs up breaks the read before the call's token fires.
    private async Task<bool> ReadAsync(IAsyncStreamReader<WatchCommands> requests)
    {
        try
        {
            return await requests.MoveNext(ending).ConfigureAwait(false);
        }
        catch (Exception e) when (e is not RpcException)
        {
            ending.ThrowIfCancellationRequested();
            throw new RpcException(new Status(StatusCode.Internal, $"The request could not be read: {e.Message}", e));
        }
    }

    private void SendHeartbeat()
    {
        if (_events.WaitingBytes == 0)
        {
            _events.Add([new WatchEvent()]);
        }
    }

    private void Execute(WatchCommand command)
    {
        _watches.TryGetValue(command.Id, out WatchOutput? watch);
        switch (command)
        {
            case { Next: true }:
                watch?.Confirm();
                break;
            case { Cancel: true }:
                watch?.Cancel();
                break;
            case { Start: { } request, Id: > 0 } when watch is null:
                _watches[command.Id] = watch = new(command.Id, _events, new(memory.Budget, memory.ResponseUse));
                watch.Running = RunAsync(command.Id, watch, request);
                break;
            default:
                throw new RpcException(new Status(
                    StatusCode.InvalidArgument,
                    $"The command for watch {command.Id} must be next, cancel, or start with a new id above 0."));
        }
    }

    private async Task RunAsync(ulong id, WatchOutput watch, ChangesRequest request)
    {
        CallAllowance calls = memory.Budget.Calls;
        long cost = WatchBytes + RequestCosts.OfBytes(request.CalculateSize());
        calls.Add(cost);
        try
        {
            if (!calls.TryAdd(0, CallPriority.Stream))
            {
                throw MemoryRefusals.TooManyCalls();
            }

            await run(request, watch).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (watch.Canceled.IsCancellationRequested)
        {
            // The client no longer expects events for it.
        }
        catch (RpcException e)
        {
            _events.Add([new WatchEvent { Id = id, Failure = ErrorDetails.ToFailure(e) }]);
        }
        catch (Exception e)
        {
            logger.HandlerFailed("/replication.v1.History/WatchMany", e);
            const string Message = "The handler failed. See the node's log.";
            _events.Add([new() { Id = id, Failure = new() { Code = (int)StatusCode.Unknown, Message = Message } }]);
        }

        _watches.TryRemove(id, out _);
        calls.Remove(cost);
    }
}
