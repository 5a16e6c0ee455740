using System.Collections.Concurrent;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Access;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>Executes the commands of one <c>WatchMany</c> stream.</summary>
/// <param name="run">Runs a watch in the loop or on another node, until it fails or is canceled.</param>
/// <param name="responses">The response stream.</param>
/// <param name="memory">The memory of that stream.</param>
/// <param name="logger">Receives internal errors.</param>
/// <param name="ending">Fires when the client has gone or the node stops.</param>
internal sealed class ServedWatches(
    Func<WatchLoop, ChangesRequest, WatchOutput, Task> run, IServerStreamWriter<WatchEvents> responses,
    CallMemory memory, ILogger logger, CancellationToken ending)
{
    // The state of an idle watch, besides its request and what the store counts.
    private const int WatchBytes = 2 << 10;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<ulong, WatchOutput> _watches = new();
    private readonly BatchWriter<WatchEvent> _events =
        new(events => responses.WriteAsync(new() { Events = { events } }, ending), static () => { });

    public async Task ServeAsync(
        IAsyncStreamReader<WatchCommands> requests, ChangeEncoder encoder, AccessController? access, TimeProvider time)
    {
        _events.Open();
        WatchLoop loop = new(new(_events, encoder, new(memory.Budget, memory.ResponseUse)), access, time);
        using ITimer heartbeat = time.CreateTimer(_ => Tick(loop), null, HeartbeatInterval, HeartbeatInterval);
        try
        {
            while (await ReadAsync(requests).ConfigureAwait(false))
            {
                foreach (WatchCommand command in requests.Current.Commands)
                {
                    // Bounds the queue even if a client confirms responses without reading them.
                    await _events.WaitForRoomAsync().ConfigureAwait(false);
                    Execute(command, loop);
                }
            }
        }
        finally
        {
            _events.Close();
            WatchOutput[] open = [.. _watches.Values];
            Array.ForEach(open, watch => watch.Cancel());
            await Task.WhenAll(open.Select(watch => watch.Running)).ConfigureAwait(false);
            await loop.DisposeAsync().ConfigureAwait(false);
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

    private void Tick(WatchLoop loop)
    {
        loop.Tick();
        if (_events.WaitingBytes == 0)
        {
            _events.Add([new WatchEvent()]);
        }
    }

    private void Execute(WatchCommand command, WatchLoop loop)
    {
        _watches.TryGetValue(command.Id, out WatchOutput? watch);
        switch (command)
        {
            case { Next: true }:
                watch?.Grant(1);
                break;
            case { HasCredit: true }:
                watch?.Grant(command.Credit);
                break;
            case { Cancel: true }:
                watch?.Cancel();
                break;
            case { Start: { } request, Id: > 0 } when watch is null:
                _watches[command.Id] = watch = new(command, _events, new(memory.Budget, memory.ResponseUse));
                watch.Running = RunAsync(command.Id, watch, request, loop);
                break;
            default:
                throw new RpcException(new Status(
                    StatusCode.InvalidArgument,
                    $"The command for watch {command.Id} must be next, credit, cancel, "
                    + "or start with a new id above 0."));
        }
    }

    private async Task RunAsync(ulong id, WatchOutput watch, ChangesRequest request, WatchLoop loop)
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

            await run(loop, request, watch).ConfigureAwait(false);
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
