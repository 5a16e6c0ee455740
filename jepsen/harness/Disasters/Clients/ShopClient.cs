using Harness.Operations;

namespace Harness.Disasters.Clients;

/// <summary>Calls one instance of the service at a time. Thread-safe.</summary>
internal sealed class ShopClient : IDisposable
{
    // Longer than the service's own timeouts.
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseCookies = false, UseProxy = false }) { Timeout = TimeSpan.FromSeconds(45) };

    /// <summary>Sends a request. Without a response, the status is 0 and the body says why.</summary>
    public async Task<Response> SendAsync(
        HttpMethod method, Machine machine, string path, object? body = null, string? cookie = null,
        CancellationToken stop = default)
    {
        using HttpRequestMessage request = new(method, $"http://127.0.0.1:{machine.HttpPort}/{path}");
        request.Content = body is null ? null : JsonContent.Create(body);
        if (cookie is not null)
        {
            request.Headers.Add("Cookie", cookie);
        }

        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request, stop);
            return new(
                (int)response.StatusCode,
                await response.Content.ReadAsStringAsync(stop),
                response.Headers.TryGetValues("Set-Cookie", out var set) ? set.First().Split(';')[0] : null);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return new(0, error.Message, null);
        }
    }

    /// <summary>Repeats a request until it succeeds.</summary>
    public Task<Response> RequireAsync(HttpMethod method, Machine machine, string path) =>
        Eventually.GetAsync("availability", async () =>
        {
            Response response = await SendAsync(method, machine, path);
            return (response.Status == 200 ? response : null,
                $"{method} /{path} on {machine.Name} gives {response.Status}: {response.Body}");
        });

    public void Dispose() => _http.Dispose();

    internal sealed record Response(int Status, string Body, string? Cookie);
}
