namespace Replication.Grpc.Calls;

/// <summary>Whether a channel's connection moves bulk data. That tells a slow line from a silent node. Thread-safe.
/// </summary>
/// <remarks>A reconnect starts a new instance, because the new connection says nothing about the old one.</remarks>
internal sealed class ChannelTraffic(NodeChannelOptions options)
{
    /// <summary>After so many bytes of large requests, the client asks the node to confirm their arrival.</summary>
    public const int ConfirmedBytes = 128 << 10;

    // While requests arrive this fast, a confirmation for each part would cost more than the part.
    private const double FastBytesPerSecond = 4 << 20;
    private const int FastConfirmedBytes = 16 * ConfirmedBytes;
    private static readonly TimeSpan FastPeriod = TimeSpan.FromMilliseconds(250);

    private readonly LastEvent _fast = new(options.Time);
    private readonly LastEvent _sent = new(options.Time);
    private readonly LastEvent _received = new(options.Time);
    private long _uploadedBytes;

    /// <summary>Gets for how long a transfer may stand still.</summary>
    public TimeSpan StallTimeout => options.StallTimeout;

    /// <summary>Gets when the node last began a response.</summary>
    public LastEvent Answered { get; } = new(options.Time);

    /// <summary>Gets whether a full connection has just taken more data, or the node has confirmed some.</summary>
    public bool IsSending => _sent.IsWithin(StallTimeout);

    public bool IsReceiving => _received.IsWithin(StallTimeout);

    /// <summary>Gets whether a large request still travels, or has reached a node that works.</summary>
    public bool IsUploadAlive =>
        IsSending || (options.IsNodeServing?.Invoke() == true && Answered.IsWithin(StallTimeout));

    /// <summary>Counts a part of a large request, and tells whether a confirmation is due.</summary>
    public bool AddUploaded(int bytes) => Interlocked.Add(ref _uploadedBytes, bytes)
        % (_fast.IsWithin(FastPeriod) ? FastConfirmedBytes : ConfirmedBytes) < bytes;

    /// <summary>Notes that a large request has its response.</summary>
    public void Uploaded(long bytes, TimeSpan took)
    {
        if (bytes > took.TotalSeconds * FastBytesPerSecond)
        {
            _fast.Record();
        }
    }

    public void Sent() => _sent.Record();

    public void Confirmed()
    {
        _sent.Record();
        options.Responded?.Invoke();
    }

    public void Received()
    {
        _received.Record();
        options.Responded?.Invoke();
    }
}
