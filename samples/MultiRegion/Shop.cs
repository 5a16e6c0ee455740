using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;

namespace MultiRegion;

/// <summary>The order service of one region, as its customers see it.</summary>
internal sealed class Shop(Topology topology, Region region) : IDisposable
{
    private const int MaxOrders = 50_000;
    private const int MaxPending = 16;

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        BaseAddress = new(Topology.UrlOf(topology.Http(region), "http")),
        Timeout = Timeout.InfiniteTimeSpan,
    };

    /// <summary>Gets the keys of the orders that this region acknowledged.</summary>
    public ConcurrentQueue<string> Acknowledged { get; } = new();

    public void Dispose() => _http.Dispose();

    /// <summary>Places a new order every 50 ms, whatever the region's role, and never repeats one.</summary>
    public async Task PlaceOrdersAsync(CancellationToken stop)
    {
        List<Task> pending = [];
        for (int i = 0; i < MaxOrders && !stop.IsCancellationRequested; i++)
        {
            pending.RemoveAll(order => order.IsCompletedSuccessfully);
            if (pending.Count < MaxPending)
            {
                pending.Add(PlaceAsync($"{region.Name}-{Guid.NewGuid():N}", viaCart: i % 2 == 0));
            }

            await Task.Delay(50, CancellationToken.None);
        }

        await Task.WhenAll(pending);
    }

    public async Task<bool> IsHealthyAsync(string check, CancellationToken token)
    {
        using HttpResponseMessage response = await _http.GetAsync(new Uri($"health/{check}", UriKind.Relative), token);
        return response.IsSuccessStatusCode;
    }

    /// <summary>Tries to use the coupon of an order again, and returns whether the service refuses that.</summary>
    public async Task<bool> RefusesCouponOfAsync(string key, CancellationToken token)
    {
        using HttpResponseMessage response = await _http.PutAsJsonAsync(
            $"orders/{Guid.NewGuid():N}", new { Item = "tea", Quantity = 1, Coupon = key["orders/".Length..] }, token);
        if (response.StatusCode == HttpStatusCode.Conflict)
        {
            return true;
        }

        response.EnsureSuccessStatusCode();
        return false;
    }

    /// <summary>Reads the keys of the orders in all pages of a listing.</summary>
    public async Task<HashSet<string>> ReadOrdersAsync(string path, CancellationToken token)
    {
        HashSet<string> keys = [];
        for (string? next = ""; next is not null;)
        {
            JsonNode page = (await _http.GetFromJsonAsync<JsonNode>($"{path}?size=500&next={next}", token))!;
            keys.UnionWith(page["items"]!.AsArray().Select(item => $"orders/{item!["id"]}"));
            next = (string?)page["continuationToken"];
        }

        return keys;
    }

    /// <summary>Reads the keys of the orders that have an event.</summary>
    public async Task<HashSet<string>> ReadEventsAsync(CancellationToken token) =>
        [.. (await _http.GetFromJsonAsync<JsonArray>("events", token))!.Select(headers => $"{headers!["event-key"]}")];

    // The customer is named after the region, and the coupon is the order's id.
    private async Task PlaceAsync(string id, bool viaCart)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromSeconds(30));
        try
        {
            var order = new { Item = "tea", Quantity = 1, Customer = region.Name, Coupon = id };
            using HttpResponseMessage put =
                await _http.PutAsJsonAsync($"{(viaCart ? "carts" : "orders")}/{id}", order, limit.Token);
            put.EnsureSuccessStatusCode();
            if (viaCart)
            {
                using HttpResponseMessage checkout = await _http.PostAsync(
                    new Uri($"carts/{id}/checkout?coupon={id}", UriKind.Relative), null, limit.Token);
                checkout.EnsureSuccessStatusCode();
            }

            Acknowledged.Enqueue($"orders/{id}");
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            // The service promised nothing.
        }
    }
}
