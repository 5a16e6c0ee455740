using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Replication.Grpc.Buffering;

/// <summary>Counts the bytes of an HTTP/2 response, and delays the end of a large one until that is safe.</summary>
/// <remarks>Kestrel applies a WINDOW_UPDATE and then schedules the stream that waited for it. If the response ends
/// between those steps, the pooled stream stays marked as scheduled, and its next response is never sent
/// (https://github.com/dotnet/aspnetcore/issues/53736). An update schedules only a stream with unsent data. So a
/// response may end once its data is sent and the frames read until then are processed. Calls also rely on
/// this delay, to hold a response's share of memory while it is buffered.</remarks>
internal sealed class ResponseDrain(GatheredOutput connection) : PipeWriter, IHttpResponseBodyFeature
{
    /// <summary>HTTP/2's default stream window, which a shorter response does not exhaust.</summary>
    public const int MinBytes = 65_535;

    private IHttpResponseBodyFeature _body = null!;
    private PipeWriter _writer = null!;
    private int _streamId;
    private long _written;
    private bool _isTracked;
    private bool _hasEnded;

    /// <summary>Gets or sets what runs at the first flush of a response, which may then wait for its client.</summary>
    public Action? Flushing { get; set; }

    /// <summary>Gets how much of a flushed response was sent, and how much waits. For any thread.</summary>
    public (long Sent, long Unsent) Progress => connection.SentData.SentBy(_streamId) is long sent
        ? (sent, Math.Max(ExpectedBytes, Volatile.Read(ref _written)) - sent)
        : default;

    /// <summary>Gets or sets the length of a response that is written in parts. Set it before the first.</summary>
    public long ExpectedBytes { get; set; }

    public Stream Stream => AsStream(leaveOpen: true);

    public PipeWriter Writer => this;

    public override bool CanGetUnflushedBytes => _writer.CanGetUnflushedBytes;

    public override long UnflushedBytes => _writer.UnflushedBytes;

    /// <summary>Takes the place of a request's response body.</summary>
    public void Begin(IFeatureCollection features, int streamId)
    {
        _body = features.GetRequiredFeature<IHttpResponseBodyFeature>();
        (_writer, _streamId, _written, ExpectedBytes, _hasEnded) = (_body.Writer, streamId, 0, 0, false);
        features.Set<IHttpResponseBodyFeature>(this);
    }

    /// <summary>Waits until the response may end, or is aborted. Its handler must have returned.</summary>
    /// <remarks>A response with a Content-Length is not protected: Kestrel reports no abort after its last write.
    /// </remarks>
    public Task WaitAsync(HttpContext http) => _written < MinBytes || _hasEnded || http.Response.ContentLength > 0
        ? Task.CompletedTask
        : DrainAsync(http.RequestAborted);

    public void End()
    {
        _hasEnded = true;
        if (_isTracked)
        {
            _isTracked = false;
            connection.SentData.Remove(_streamId);
        }
    }

    public override Memory<byte> GetMemory(int sizeHint = 0) => _writer.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => _writer.GetSpan(sizeHint);

    public override void Advance(int bytes)
    {
        _writer.Advance(bytes);
        _written += bytes;
    }

    public override ValueTask<FlushResult> WriteAsync(
        ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default)
    {
        Track();
        ValueTask<FlushResult> write = _writer.WriteAsync(source, cancellationToken);
        _written += write.IsCanceled ? 0 : source.Length;
        return write;
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        Track();
        return _writer.FlushAsync(cancellationToken);
    }

    public override void CancelPendingFlush() => _writer.CancelPendingFlush();

    public override void Complete(Exception? exception = null)
    {
        _hasEnded = true;
        _writer.Complete(exception);
    }

    // gRPC calls this at a deadline and then resets the stream, which Kestrel does not reuse.
    Task IHttpResponseBodyFeature.CompleteAsync()
    {
        _hasEnded = true;
        return _body.CompleteAsync();
    }

    public Task StartAsync(CancellationToken cancellationToken = default) => _body.StartAsync(cancellationToken);

    public void DisableBuffering() => _body.DisableBuffering();

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        SendFileFallback.SendFileAsync(Stream, path, offset, count, cancellationToken);

    // No data is sent before the first flush, and a small unary call never flushes.
    private void Track()
    {
        if (!_isTracked && !_hasEnded)
        {
            _isTracked = true;
            connection.SentData.Add(_streamId);
            Flushing?.Invoke();
        }
    }

    private async Task DrainAsync(CancellationToken aborted)
    {
        try
        {
            // A flush returns with up to 4 KiB still waiting for the window.
            await FlushAsync(aborted).ConfigureAwait(false);
            await connection.SentData.WaitAsync(_streamId, _written).WaitAsync(aborted).ConfigureAwait(false);
            await connection.Received.WaitUntilProcessedAsync().WaitAsync(aborted).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Kestrel does not reuse an aborted stream.
        }
    }
}
