namespace Replication.Grpc.Calls;

/// <summary>Sends renewals and releases over a connection of their own while the usual one is busy. Thread-safe.
/// </summary>
/// <remarks>A few large requests that a node has no memory to read use up the HTTP/2 window of their connection.
/// </remarks>
internal sealed class UrgentLane(HttpMessageHandler usual, HttpMessageHandler spare, TimeProvider time)
    : DelegatingHandler(usual)
{
    public const int BusyCalls = 4;

    private const string Leases = "/replication.v1.Leases/";
    private const string ResourceExhausted = "8";

    private static readonly TimeSpan PauseAfterRefusal = TimeSpan.FromMinutes(1);

    private readonly HttpMessageInvoker _spare = new(spare);
    private readonly LastEvent _refused = new(time);
    private int _calls;

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken) => request.RequestUri!.AbsolutePath switch
        {
            Leases + "KeepAlive" or Leases + "Revoke" or "/replication.v1.Log/CommitConsumer" =>
                Volatile.Read(ref _calls) >= BusyCalls && !_refused.IsWithin(PauseAfterRefusal)
                    ? SendOnSpareAsync(request, cancellationToken)
                    : base.SendAsync(request, cancellationToken),
            Leases + "Grant" => base.SendAsync(request, cancellationToken),
            _ => SendCountedAsync(request, cancellationToken),
        };

    protected override void Dispose(bool disposing)
    {
        _spare.Dispose();
        base.Dispose(disposing);
    }

    private async Task<HttpResponseMessage> SendCountedAsync(HttpRequestMessage request, CancellationToken token)
    {
        Interlocked.Increment(ref _calls);
        try
        {
            return await base.SendAsync(request, token).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _calls);
        }
    }

    // A node at its connection limit refuses or closes the spare connection, and still serves the usual one.
    private async Task<HttpResponseMessage> SendOnSpareAsync(HttpRequestMessage request, CancellationToken token)
    {
        try
        {
            HttpResponseMessage response = await _spare.SendAsync(request, token).ConfigureAwait(false);
            if (response.Headers.NonValidated.TryGetValues("grpc-status", out var status)
                && status.ToString() == ResourceExhausted)
            {
                _refused.Record();
            }

            return response;
        }
        catch (HttpRequestException)
        {
            _refused.Record();
            throw;
        }
    }
}
