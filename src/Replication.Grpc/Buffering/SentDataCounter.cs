using System.Buffers.Binary;

namespace Replication.Grpc.Buffering;

/// <summary>Counts the DATA bytes of chosen streams in the output of one HTTP/2 connection.</summary>
internal sealed class SentDataCounter
{
    private const int HeaderBytes = 9;
    private const byte DataFrame = 0;

    private readonly Lock _lock = new();
    private readonly Dictionary<int, Progress> _streams = [];
    private readonly byte[] _header = new byte[HeaderBytes];
    private int _headerLength;
    private int _payloadLeft;

    /// <summary>Starts counting for a stream that has sent no data yet.</summary>
    public void Add(int streamId)
    {
        lock (_lock)
        {
            _streams[streamId] = default;
        }
    }

    public void Remove(int streamId)
    {
        lock (_lock)
        {
            _streams.Remove(streamId);
        }
    }

    /// <summary>Gets what a stream has sent; null if it is not counted.</summary>
    public long? SentBy(int streamId)
    {
        lock (_lock)
        {
            return _streams.TryGetValue(streamId, out Progress stream) ? stream.Sent : null;
        }
    }

    /// <summary>Waits until a stream has sent a total. Each stream can have one waiter.</summary>
    public Task WaitAsync(int streamId, long bytes)
    {
        lock (_lock)
        {
            long sent = _streams[streamId].Sent;
            if (sent >= bytes)
            {
                return Task.CompletedTask;
            }

            TaskCompletionSource reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _streams[streamId] = new(sent, bytes, reached);
            return reached.Task;
        }
    }

    /// <summary>Reads the next part of the output. Must not run concurrently with itself.</summary>
    public void Observe(ReadOnlySpan<byte> output)
    {
        while (output.Length > _payloadLeft)
        {
            output = output[_payloadLeft..];
            int length = Math.Min(output.Length, HeaderBytes - _headerLength);
            output[..length].CopyTo(_header.AsSpan(_headerLength));
            output = output[length..];
            (_headerLength, _payloadLeft) = (_headerLength + length, 0);
            if (_headerLength == HeaderBytes)
            {
                (_headerLength, _payloadLeft) = (0, (int)(BinaryPrimitives.ReadUInt32BigEndian(_header) >> 8));
                if (_header[3] == DataFrame)
                {
                    Count(BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(5)) & int.MaxValue, _payloadLeft);
                }
            }
        }

        _payloadLeft -= output.Length;
    }

    private void Count(int streamId, int bytes)
    {
        lock (_lock)
        {
            if (_streams.TryGetValue(streamId, out Progress stream))
            {
                long sent = stream.Sent + bytes;
                _streams[streamId] = stream with { Sent = sent };
                if (sent >= stream.Awaited)
                {
                    stream.Reached?.TrySetResult();
                }
            }
        }
    }

    private readonly record struct Progress(long Sent, long Awaited, TaskCompletionSource? Reached);
}
