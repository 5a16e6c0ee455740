using System.Buffers;
using Microsoft.AspNetCore.Connections;
using Replication.Grpc.Buffering;

namespace Replication.Grpc.Budgeting;

/// <summary>Lends and counts the blocks in which the HTTP server buffers a connection's streams. Thread-safe.</summary>
internal sealed class ConnectionMemory(PortMemory port, ConnectionContext connection) : MemoryPool<byte>
{
    public const int BlockBytes = 4096;

    // The port's total changes in steps, so that connections rarely contend for it.
    private const int StepBlocks = 8;
    private const int Closed = int.MinValue / 2;
    private const int CrowdingBytes = 256 << 10;
    private const int MaxAbandoned = 100;
    private static readonly TimeSpan AbandonInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CrowdedPause = TimeSpan.FromMilliseconds(10);

    private readonly LastEvent _abandonedSince = new(TimeProvider.System);
    private int _abandoned;
    private StallMeter _sending;
    private int _blocks;

    public PortMemory Port => port;

    public GatheredOutput? Output { get; set; }

    /// <summary>Gets when a stream of this connection was last reset because it had stalled.</summary>
    public LastEvent Stalled { get; } = new(TimeProvider.System);

    public long Bytes => (long)Math.Max(0, Volatile.Read(ref _blocks)) * BlockBytes;

    public override int MaxBufferSize => BlockBytes;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
        Count(Interlocked.Increment(ref _blocks), 1);
        return (port.FreeBlocks.TryDequeue(out Block? free) ? free : new()).LendTo(this);
    }

    /// <summary>Gets what to await before the next read from the socket, if anything. The HTTP server buffers the
    /// bodies of new requests before their handlers can refuse them.</summary>
    public Task? PauseIfCrowded() =>
        Bytes < CrowdingBytes || port.BufferedBytes < port.MaxBufferedBytes / 2 ? null : Task.Delay(CrowdedPause);

    /// <summary>Closes a connection whose socket is too slow. A reset of its streams could not be sent.</summary>
    public bool EndIfStalled(bool isShort, bool othersWait)
    {
        int checks = Output is { } output ? _sending.Check(output.SentBytes, output.UnsentBytes, othersWait) : 0;
        if (!isShort || (checks < StallMeter.MaxChecks && !_sending.IsOverdue))
        {
            return false;
        }

        Abort();
        return true;
    }

    /// <summary>Counts a stream that ends before its request, unless there have been many lately. Kestrel remembers
    /// each for about 5 s. With a few hundred it resets new streams, and then closes the connection.</summary>
    public bool TryAbandonStream()
    {
        if (!_abandonedSince.IsWithin(AbandonInterval))
        {
            _abandonedSince.Record();
            Volatile.Write(ref _abandoned, 0);
        }

        return Interlocked.Increment(ref _abandoned) <= MaxAbandoned;
    }

    public void Abort() => connection.Abort(new("The node needs the memory that this connection holds."));

    protected override void Dispose(bool disposing)
    {
        long steps = Math.Max(0, Interlocked.Exchange(ref _blocks, Closed)) / StepBlocks;
        port.AddBuffered(-steps * StepBlocks * BlockBytes);
    }

    private void Count(int blocks, int sign)
    {
        if (blocks > 0 && blocks % StepBlocks == 0)
        {
            port.AddBuffered(sign * StepBlocks * BlockBytes);
        }
    }

    public sealed class Block : IMemoryOwner<byte>
    {
        private ConnectionMemory? _owner;

        public Memory<byte> Memory { get; } = new byte[BlockBytes];

        public Block LendTo(ConnectionMemory owner)
        {
            _owner = owner;
            return this;
        }

        public void Dispose()
        {
            if (_owner is { } owner)
            {
                _owner = null;
                owner.Count(Interlocked.Decrement(ref owner._blocks) + 1, -1);
                owner.Port.FreeBlocks.Enqueue(this);
            }
        }
    }
}
