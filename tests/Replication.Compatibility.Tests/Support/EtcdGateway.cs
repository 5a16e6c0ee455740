using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Replication.Compatibility.Tests.Support;

/// <summary>Writes and reads the store "kv" through etcd's JSON API.</summary>
internal sealed class EtcdGateway(Uri address)
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    public Task WaitForHealthAsync() => Wait.UntilAsync(async () =>
    {
        using HttpResponseMessage response = await Http.GetAsync(new Uri(address, "health"));
        return response.IsSuccessStatusCode;
    });

    /// <summary>Grants a chosen lease id, commits a transaction and compacts, which only etcd mode can do.</summary>
    public async Task WriteAsync(int round)
    {
        byte[] key = Encoding.UTF8.GetBytes($"etcd/{round}");
        await CallAsync("lease/grant", new { ID = 7000 + round, TTL = 86_400 });
        await CallAsync("kv/put", new { key, value = key, lease = 7000 + round });
        await CallAsync("kv/txn", new
        {
            compare = new[] { new { key, target = "VERSION", result = "EQUAL", version = 1 } },
            success = new[] { new { request_put = new { key, value = "changed"u8.ToArray(), ignore_lease = true } } },
        });
        await CallAsync("kv/compaction", new { revision = 1 + round });
    }

    /// <summary>Lists the keys at the current revision (0), and at those around the compacted one.</summary>
    public async Task<List<string>> ReadAsync()
    {
        List<string> lines = [];
        for (int revision = 0; revision < 8; revision++)
        {
            JsonNode range = await PostAsync(
                "kv/range", new { key = new byte[1], range_end = new byte[1], keys_only = true, revision });
            lines.Add($"at {revision}: {range["header"]?["revision"]} {range["message"]}");
            lines.AddRange((range["kvs"]?.AsArray() ?? []).Select(item =>
                $"{item!["key"]} {item["create_revision"]} {item["mod_revision"]} {item["version"]} {item["lease"]}"));
        }

        return lines;
    }

    private async Task CallAsync(string method, object request)
    {
        if ((await PostAsync(method, request))["message"] is { } error)
        {
            throw new InvalidOperationException($"{method} failed: {error}");
        }
    }

    private async Task<JsonNode> PostAsync(string method, object request)
    {
        using HttpResponseMessage response = await Http.PostAsJsonAsync(
            new Uri(address, $"v3/{method}"), request, JsonSerializerOptions.Default);
        return (await response.Content.ReadFromJsonAsync<JsonNode>())!;
    }
}
