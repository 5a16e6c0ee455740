using Google.Protobuf;
using Grpc.Core;
using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Kv.Indexes;
using Replication.Storage.Engine.Snapshots;
using static Replication.Grpc.Api.V1.HashDataResponse.Types;

namespace Replication.Grpc.Surveys;

/// <summary>Serves one <c>HashData</c> stream. Whatever the client does, its pin is short and holds little memory.
/// </summary>
/// <param name="engineOf">Authorizes a request and finds its group's engine.</param>
/// <param name="time">The clock.</param>
/// <param name="memory">The budget in which a pin counts; null for none.</param>
internal sealed class HashSession(
    Func<string, IKeyValueEngine> engineOf, TimeProvider time, RequestMemory? memory = null) : IDisposable
{
    public static readonly TimeSpan PinTimeout = TimeSpan.FromSeconds(5);

    // Only a few checks may run on a node, so an abandoned one must end.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly MemoryReservation _reserved = new(memory ?? RequestMemory.Unlimited);
    private readonly long _maxPinBytes = Math.Min(DataPin.MaxRetainedBytes, (memory?.LimitBytes ?? long.MaxValue) / 8);
    private DataPin? _pin;
    private IKeyValueEngine? _pinned;
    private long _pinnedAt;

    private bool IsPinOver => _pin!.HoldsTooMuch || time.GetElapsedTime(_pinnedAt) > PinTimeout;

    public async Task ServeAsync(
        IAsyncStreamReader<HashDataRequest> requests, IServerStreamWriter<HashDataResponse> responses,
        CancellationToken cancellationToken)
    {
        using CancellationTokenSource idle = new(IdleTimeout, time);
        using CancellationTokenRegistration link = cancellationToken.Register(idle.Cancel);
        try
        {
            while (true)
            {
                Task<bool> next = requests.MoveNext(idle.Token);
                await WatchPinAsync(next).ConfigureAwait(false);
                if (!await next.ConfigureAwait(ConfigureAwaitOptions.ForceYielding))
                {
                    return;
                }

                idle.CancelAfter(IdleTimeout);
                HashDataRequest request = requests.Current;
                IKeyValueEngine engine = engineOf(request.Group);
                HashDataResponse response = request.Position is null
                    ? Pin(engine)
                    : await HashAsync(engine, request, idle.Token).ConfigureAwait(false);
                await WatchPinAsync(responses.WriteAsync(response, idle.Token)).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
            when (idle.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, $"The check was idle for {IdleTimeout}."));
        }
        catch (ReplicationException e) when (e is StorageCorruptedException or StorageFailedException)
        {
            throw new RpcException(new Status(StatusCode.DataLoss, e.Message));
        }
        catch (ObjectDisposedException)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "The group was removed, or the node stopped."));
        }
    }

    public void Dispose() => Unpin();

    private void Unpin()
    {
        _reserved.Dispose();
        _pin?.Dispose();
        _pin = null;
    }

    private HashDataResponse Pin(IKeyValueEngine engine)
    {
        Unpin();

        // All replicas must pin at about the same time, so a pin cannot wait for its memory.
        _reserved.Force(_maxPinBytes);
        (_pin, _pinned, _pinnedAt) = (new(engine, _maxPinBytes), engine, time.GetTimestamp());
        IKeyValueSnapshot state = _pin.Start;
        long revision = ((state as EngineSnapshot)?.Metadata as GroupHead)?.Revision ?? 0;
        return new()
        {
            Outcome = Outcome.Pinned,
            Position = new() { LogTime = state.Timestamp.Value, Index = state.Id.Index.Value, Revision = revision },
        };
    }

    private async Task<HashDataResponse> HashAsync(
        IKeyValueEngine engine, HashDataRequest request, CancellationToken cancellationToken)
    {
        HybridTimestamp target = new(request.Position.LogTime);
        try
        {
            if (_pin is not { } pin || engine != _pinned)
            {
                return new() { Outcome = Outcome.Expired };
            }

            while (!pin.HasReached(target))
            {
                if (IsPinOver)
                {
                    return new() { Outcome = pin.HoldsTooMuch ? Outcome.Expired : Outcome.Behind };
                }

                await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
            }

            int maxKeys = request.MaxKeys is > 0 and < DataPin.MaxPageKeys ? request.MaxKeys : DataPin.MaxPageKeys;
            PageHash? page = await BlockingStream.RunAsync(() => pin.Hash(
                target, request.From.Memory, maxKeys, () => IsPinOver || cancellationToken.IsCancellationRequested,
                request.IndexEntries ? IndexRows.Scan : null)).ConfigureAwait(false);
            return page is null ? new() { Outcome = Outcome.Expired } : new()
            {
                Outcome = Outcome.Hashed,
                Hash = ByteString.CopyFrom(page.Hash),
                Keys = page.Keys,
                Next = ByteString.CopyFrom(page.Next.Span),
                HasIndexEntries = (pin.Start as EngineSnapshot)?.Metadata is GroupHead { Indexes.Length: > 0 },
            };
        }
        finally
        {
            Unpin();
        }
    }

    private async Task WatchPinAsync(Task client)
    {
        while (_pin is not null && !client.IsCompleted)
        {
            await client.WaitAsync(PollInterval, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (IsPinOver)
            {
                Unpin();
            }
        }

        await client.ConfigureAwait(false);
    }
}
