using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging;
using Replication.Groups.Resources;
using Replication.Grpc.Buffering;
using Replication.Grpc.Wire;
using Replication.Runtime;

namespace Replication.Grpc.Budgeting;

/// <summary>The memory of all client ports of a node or gateway. When it is short, clients that have stalled lose
/// their share. Thread-safe.</summary>
internal sealed partial class PortMemory(ILogger logger)
{
    /// <summary>Real time, like the HTTP server's timeouts. A pause of this process counts as one interval.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);

    private const long MinBufferLimitBytes = 64 << 20;
    private const long NarrowBudgetBytes = 256 << 20;
    private const int MaxWindowBytes = 8 << 20;
    private const int MaxConnectionWindowBytes = 2047 << 20;

    private readonly ConcurrentDictionary<ConnectionMemory, bool> _connections = new();
    private readonly ConcurrentDictionary<CallMemory, bool> _calls = new();
    private readonly LastEvent _warned = new(TimeProvider.System);
    private long _bufferedBytes;
    private long _refusals;
    private int _isChecking;
    private int _isShedding;

    /// <summary>Gets or sets the budget. A node replaces it with its host's once that has started.</summary>
    public RequestMemory Requests { get; set; } =
        MemoryBudget.RequestsFor(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    /// <summary>Gets or sets what finds a local store, which tells how large a result will be.</summary>
    public Func<string, KeyValueStore?> FindStore { get; set; } = static _ => null;

    public ConcurrentQueue<ConnectionMemory.Block> FreeBlocks { get; } = new();

    /// <summary>Gets what the HTTP server buffers for all connections, whether or not a call reserved it.</summary>
    public long BufferedBytes => Volatile.Read(ref _bufferedBytes);

    /// <summary>Gets the most that may be buffered. Calls reserve about half of it at most.</summary>
    public long MaxBufferedBytes => Math.Max(MinBufferLimitBytes, Requests.LimitBytes);

    /// <summary>Gets what a client may send on a stream before the node reads it.</summary>
    /// <remarks>Kestrel neither widens a window by itself, nor reopens it before half is used. So a stream can count on
    /// half a window for each round trip. The queue for memory holds at least 16 full windows above the minimum.
    /// </remarks>
    public int WindowBytes =>
        (int)Math.Clamp((Requests.LimitBytes - NarrowBudgetBytes) / 128, StreamWindow.Bytes, MaxWindowBytes);

    /// <summary>Sets the narrowest windows, for a port whose request streams carry little data.</summary>
    public static void SetWindows(Http2Limits limits) => SetWindows(limits, StreamWindow.Bytes);

    /// <summary>Sets the windows of later connections.</summary>
    public static void SetWindows(Http2Limits limits, int streamBytes)
    {
        // Requests that wait for memory must not use up the window that the other calls of their connection need.
        // Kestrel reads this setting twice for a connection, so it does not follow the budget.
        limits.InitialConnectionWindowSize =
            StreamWindow.Bytes < StreamWindow.MaxBytes ? 512 * StreamWindow.Bytes : MaxConnectionWindowBytes;
        limits.InitialStreamWindowSize = streamBytes;
    }

    public static void SetBuffers(SocketTransportOptions sockets) => sockets.MaxReadBufferSize = StreamWindow.Bytes / 2;

    /// <summary>Serves a connection with counted buffers and gathered output.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, CancellationToken stopping)
    {
        using ConnectionMemory memory = new(this, connection);
        _connections[memory] = true;
        StartChecks();
        try
        {
            await GatheredOutput.RunAsync(connection, ServeGatheredAsync, memory, stopping).ConfigureAwait(false);
        }
        finally
        {
            _connections.TryRemove(memory, out _);
        }

        Task ServeGatheredAsync(ConnectionContext gathered)
        {
            memory.Output = gathered.Features.Get<GatheredOutput>();
            memory.Output!.Received.Pause = memory.PauseIfCrowded;
            return next(gathered);
        }
    }

    public void Watch(CallMemory call) => _calls[call] = true;

    public void Forget(CallMemory call) => _calls.TryRemove(call, out _);

    public void AddBuffered(long bytes)
    {
        // The caller holds locks of the HTTP server.
        if (Interlocked.Add(ref _bufferedBytes, bytes) > MaxBufferedBytes && bytes > 0
            && Interlocked.Exchange(ref _isShedding, 1) == 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static port => port.Shed(), this, preferLocal: true);
        }
    }

    [LoggerMessage(2100, LogLevel.Warning,
        "Memory for calls is short: {Waiting} wait, {Refused} were just refused, and {Ended} slow streams or "
        + "connections were ended. Reduce large or slow calls, or raise the memory limit.")]
    private static partial void LogShortage(ILogger logger, int waiting, long refused, int ended);

    // The last resort, for buffers that no call has reserved.
    private void Shed()
    {
        (long excess, int ended) = (BufferedBytes - (MaxBufferedBytes / 4 * 3), 0);
        foreach (ConnectionMemory connection in _connections.Keys.OrderByDescending(each => each.Bytes))
        {
            if (excess > 0)
            {
                (excess, ended) = (excess - connection.Bytes, ended + 1);
                connection.Abort();
            }
        }

        Warn(0, ended);
        Volatile.Write(ref _isShedding, 0);
    }

    private void StartChecks()
    {
        if (!_connections.IsEmpty && Interlocked.Exchange(ref _isChecking, 1) == 0)
        {
            _ = CheckWhileConnectedAsync();
        }
    }

    private async Task CheckWhileConnectedAsync()
    {
        try
        {
            do
            {
                await Task.Delay(CheckInterval).ConfigureAwait(false);
                Check();
            }
            while (!_connections.IsEmpty);
        }
        finally
        {
            Interlocked.Exchange(ref _isChecking, 0);
            StartChecks();
        }
    }

    private void Check()
    {
        long refused = Requests.Refusals - _refusals;
        _refusals += refused;
        bool othersWait = Requests.IsContended;
        bool isShort = refused > 0 || othersWait || BufferedBytes > MaxBufferedBytes / 2;
        int ended = 0;
        foreach ((ConnectionMemory connection, _) in _connections)
        {
            ended += connection.EndIfStalled(isShort, othersWait) ? 1 : 0;
        }

        foreach ((CallMemory call, _) in _calls)
        {
            ended += call.EndIfStalled(isShort, othersWait) ? 1 : 0;
        }

        Warn(refused, ended);

        // Gradually, so that steady traffic reuses its blocks.
        long kept = Math.Min(Requests.LimitBytes / 16, 32 << 20) / ConnectionMemory.BlockBytes;
        for (long surplus = (FreeBlocks.Count - kept) / 4; surplus > 0; surplus--)
        {
            FreeBlocks.TryDequeue(out _);
        }
    }

    private void Warn(long refused, int ended)
    {
        if ((refused > 0 || ended > 0) && !_warned.IsWithin(TimeSpan.FromMinutes(1)))
        {
            _warned.Record();
            LogShortage(logger, Requests.Waiting, refused, ended);
        }
    }
}
