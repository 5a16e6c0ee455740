using System.Threading.Channels;
using Replication.Groups.Resources;
using Replication.Hosting;

namespace Replication.Grpc.Peers;

/// <summary>
/// Messages that wait for one connection to a peer, bounded in number and bytes. Many writers, one reader; never blocks
/// a writer.
/// </summary>
/// <param name="stream">Which messages it takes.</param>
/// <param name="messagesMax">The most messages that wait.</param>
/// <param name="bytesMax">The most bytes of them.</param>
/// <param name="shared">Limits what the queues of all peers hold beyond <see cref="OwnBytes"/> each.</param>
internal sealed class PeerQueue(PeerStream stream, int messagesMax, long bytesMax, PeerBacklog? shared = null)
{
    public const int OwnBytes = 256 << 10;

    // What was added together is one item: the reader is woken once, and finds all of it.
    private readonly Channel<PeerMessage[]> _channel = Channel.CreateUnbounded<PeerMessage[]>(
        new UnboundedChannelOptions
        {
            SingleReader = true,

            // Messages that find the link idle are written by their sender: waking another thread costs more. The
            // reader never blocks; while the connection has no room it waits without a thread.
            AllowSynchronousContinuations = true,
        });

    // What the reader took off and has not handed on.
    private PeerMessage[] _taken = [];
    private int _next;
    private long _bytes;
    private int _messages;
    private long _dropped;
    private int _hasLost;

    /// <summary>Gets how many bytes wait.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>Gets how many messages were dropped since the start.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>Adds those of the messages that are for this connection; drops and counts what has no room.</summary>
    public void Add(ReadOnlySpan<PeerMessage> messages)
    {
        int count = CountOwn(messages);
        if (count == 0)
        {
            return;
        }

        PeerMessage[] added = new PeerMessage[count];
        count = 0;
        foreach (PeerMessage message in messages)
        {
            if (!IsOwn(message))
            {
                continue;
            }

            if (TryCount(message))
            {
                message.Retain();
                added[count++] = message;
            }
            else
            {
                Drop(1);
            }
        }

        Array.Resize(ref added, count);
        if (count > 0 && !_channel.Writer.TryWrite(added))
        {
            Array.ForEach(added, Uncount);
            Drop(count);
        }
    }

    /// <summary>Takes nothing further; what waits can still be taken off.</summary>
    public void Complete() => _channel.Writer.TryComplete();

    /// <summary>Counts those of the messages that are for this connection as dropped.</summary>
    public void Drop(ReadOnlySpan<PeerMessage> messages) => Drop(CountOwn(messages));

    /// <summary>Whether something was dropped since the last call.</summary>
    public bool TakeLoss() => Interlocked.Exchange(ref _hasLost, 0) != 0;

    /// <summary>Waits until there is a message; false if there won't be one any more.</summary>
    /// <remarks>A wait that can be cancelled would be an object for each write: <see cref="AskForLife"/> ends
    /// it.</remarks>
    public ValueTask<bool> WaitAsync() =>
        _next < _taken.Length ? new ValueTask<bool>(true) : _channel.Reader.WaitToReadAsync();

    /// <summary>Has the peer asked for a sign of life.</summary>
    public void AskForLife() => _channel.Writer.TryWrite([]);

    /// <summary>Takes the next message off. The caller releases it.</summary>
    /// <param name="message">The message; null to ask for a sign of life.</param>
    /// <returns>False if nothing waits.</returns>
    public bool TryTake(out PeerMessage? message)
    {
        message = null;
        if (_next == _taken.Length)
        {
            if (!_channel.Reader.TryRead(out PeerMessage[]? taken))
            {
                return false;
            }

            (_taken, _next) = (taken, 0);
            if (taken.Length == 0)
            {
                return true;
            }
        }

        // The array must not keep a sent message in memory.
        message = _taken[_next];
        _taken[_next++] = null!;
        Uncount(message);
        return true;
    }

    /// <summary>Drops what waits.</summary>
    public void Clear()
    {
        while (TryTake(out PeerMessage? message))
        {
            Drop(message is null ? 0 : 1);
        }
    }

    private bool IsOwn(PeerMessage message) => message.IsBulk == (stream == PeerStream.Bulk);

    private int CountOwn(ReadOnlySpan<PeerMessage> messages)
    {
        int count = 0;
        foreach (PeerMessage message in messages)
        {
            count += IsOwn(message) ? 1 : 0;
        }

        return count;
    }

    private void Drop(int count)
    {
        if (count > 0)
        {
            Interlocked.Add(ref _dropped, count);
            Volatile.Write(ref _hasLost, 1);
        }
    }

    // Counted before it is added, so that two writers can't both take the last place.
    private bool TryCount(PeerMessage message)
    {
        long limit = shared is { IsFull: true } ? Math.Min(OwnBytes, bytesMax) : bytesMax;
        bool fits = AddBytes(message.SizeBytes) <= limit;
        fits &= Interlocked.Increment(ref _messages) <= messagesMax;
        if (!fits)
        {
            Uncount(message);
        }

        return fits;
    }

    private long AddBytes(int bytes)
    {
        long total = Interlocked.Add(ref _bytes, bytes);
        shared?.Add(Math.Max(total, OwnBytes) - Math.Max(total - bytes, OwnBytes));
        return total;
    }

    private void Uncount(PeerMessage message)
    {
        AddBytes(-message.SizeBytes);
        Interlocked.Decrement(ref _messages);
    }
}
