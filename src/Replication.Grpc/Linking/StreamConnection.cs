using System.Net;
using Grpc.Core;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Linking;

/// <summary>The connection that the streams from one endpoint share. It tells slow streams from stalled ones.
/// Thread-safe.</summary>
/// <remarks>On a slow line, HTTP/2 pings queue behind the data and time out. This side therefore sends none. It makes
/// a small call every few seconds instead, because a server that receives frames does not ping either.</remarks>
internal sealed class StreamConnection : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan EchoInterval = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private readonly LastEvent _received;
    private readonly LastEvent _echoStarted;

    // Whatever the server had sent by this timestamp has arrived.
    private long _deliveredThrough;

    public StreamConnection(DnsEndPoint target, NodeChannelOptions options)
    {
        (_time, _received, _echoStarted) = (options.Time, new(options.Time), new(options.Time));
        _deliveredThrough = _time.GetTimestamp();
        Channel = new(
            target, options with { KeepAliveInterval = Timeout.InfiniteTimeSpan, Received = _received.Record });
    }

    public NodeChannel Channel { get; }

    /// <summary>Waits for a stream's read. Returns false if the connection was silent for too long, or if it works
    /// and the server sent nothing on this stream for that long.</summary>
    public async Task<bool> WaitAsync(Task read, string group, TimeSpan silence)
    {
        for (long start = _time.GetTimestamp(); ;)
        {
            if (TryStartEcho())
            {
                _ = EchoAsync(group);
            }

            await read.WaitAsync(CheckInterval, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (read.IsCompleted)
            {
                return true;
            }

            if ((_time.GetElapsedTime(start) >= silence && !_received.IsWithin(silence))
                || _time.GetElapsedTime(start, Volatile.Read(ref _deliveredThrough)) >= silence)
            {
                return false;
            }
        }
    }

    public void Dispose() => Channel.Dispose();

    private bool TryStartEcho()
    {
        lock (_lock)
        {
            if (_echoStarted.IsWithin(EchoInterval))
            {
                return false;
            }

            _echoStarted.Record();
            return true;
        }
    }

    // Never fails, and ends with its timeout or the channel.
    private async Task EchoAsync(string group)
    {
        long sentAt = _time.GetTimestamp();
        try
        {
            await Channel.UnaryAsync(LinkMethods.Locate, new() { Group = group }, new(EchoInterval))
                .ConfigureAwait(false);
        }
        catch (CallException failure)
        {
            if (!failure.IsFromServer || failure.StatusCode == StatusCode.DeadlineExceeded)
            {
                return;
            }
        }

        Volatile.Write(ref _deliveredThrough, sentAt);
    }
}
