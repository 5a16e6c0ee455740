using System.Threading.Channels;
using Grpc.Core;
using Replication.Kv;

namespace Replication.Grpc.Remote;

/// <summary>One watch of a <see cref="WatchStream"/>. It buffers its window and one more response. The stream delivers
/// under its lock, and one reader takes.</summary>
internal sealed class WatchSubscription(WatchStream stream, ulong id, WatchWindow window, int batchBytes) : IDisposable
{
    private readonly Channel<WatchMessage> _responses =
        Channel.CreateUnbounded<WatchMessage>(new() { SingleReader = true });

    private List<KeyValueChange>? _fragments;
    private WatchMessage? _mark;
    private long _credit = window.Bytes;
    private bool _usesWindow;
    private bool _hasBegun;

    /// <summary>Gets why the watch ended, once <see cref="WaitAsync"/> has returned false.</summary>
    public CallException? Failure { get; private set; }

    /// <summary>Waits for a response. Returns false if the watch has ended.</summary>
    public ValueTask<bool> WaitAsync(CancellationToken token) => _responses.Reader.WaitToReadAsync(token);

    /// <summary>Takes what <see cref="WaitAsync"/> has found. Returns null if that completes no batch.</summary>
    public ChangeBatch? Take()
    {
        // The starting position is a batch of its own, and a fragmented batch is large enough.
        int room = _hasBegun && _fragments is null ? batchBytes : 0;
        _hasBegun = true;
        ChangeBatch? batch = Read(ref room);

        // A reader that pays for each batch catches up only if its batches grow.
        List<KeyValueChange>? merged = null;
        while (batch is not null && _responses.Reader.TryPeek(out WatchMessage? next) && next.Bytes.Length <= room)
        {
            if (Read(ref room) is not { } later)
            {
                break;
            }

            (merged ??= [.. batch.Changes]).AddRange(later.Changes);
            batch = later;
        }

        return merged is null ? batch : batch! with { Changes = merged };
    }

    /// <summary>Gets the progress after the last response, once <see cref="WaitAsync"/> has returned false.</summary>
    public ChangeBatch? FinalMark() => _fragments is null ? _mark?.Join(ref _fragments) : null;

    public void Deliver(WatchMessage response, bool usesWindow)
    {
        (_mark, _usesWindow) = (null, usesWindow);

        // Without a window, each response takes all the credit.
        int cost = usesWindow ? response.Bytes.Length : window.Bytes;
        long available = Interlocked.Add(ref _credit, -cost) + cost;
        if (available <= 0 || response.Bytes.IsEmpty)
        {
            Fail(new CallException(StatusCode.Internal, "The node sent an unexpected watch event."));
            return;
        }

        _responses.Writer.TryWrite(response);
    }

    /// <summary>Records progress without waking the reader.</summary>
    public void SetMark(WatchMessage mark) => _mark = Failure is null ? mark : null;

    public void Fail(CallException failure)
    {
        Failure ??= failure;
        Interrupt();
    }

    /// <summary>Ends the watch without a failure, for a reader that was canceled. Thread-safe.</summary>
    public void Interrupt() => _responses.Writer.TryComplete();

    public void Dispose()
    {
        stream.Cancel(id);
        window.Dispose();
    }

    private ChangeBatch? Read(ref int room)
    {
        _responses.Reader.TryRead(out WatchMessage? response);
        room -= response!.Bytes.Length;
        int credit = _usesWindow ? window.Consume(response.Bytes.Length) : window.Bytes;
        if (credit > 0)
        {
            Interlocked.Add(ref _credit, credit);
            stream.Send(_usesWindow ? new() { Id = id, Credit = (uint)credit } : new() { Id = id, Next = true });
        }

        return response.Join(ref _fragments);
    }
}
