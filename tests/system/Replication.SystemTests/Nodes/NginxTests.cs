using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests.Nodes;

/// <summary>The client through the distribution's nginx, with default limits.</summary>
public sealed class NginxTests
{
    private const int Writers = 16;
    private const int WritesEach = 100;
    private const int WriteBytes = 5000;

    [Fact]
    public async Task Every_write_of_8_MB_commits_once_through_a_body_limit_of_1_MiB()
    {
        Uri proxy = new($"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        using TemporaryDirectory directory = new("replication-nginx");
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory.Path,
            Nodes = 1,
            Options = ["--advertise", $"1={proxy}"],
        });
        await nodes.StartAllAsync();
        string config = Path.Combine(directory.Path, "nginx.conf");
        await File.WriteAllTextAsync(config, ConfigOf(proxy, nodes.Addresses[1]));
        using Process nginx = Process.Start("/usr/sbin/nginx", ["-p", directory.Path, "-c", config, "-e", "error.log"]);
        try
        {
            using ReplicationClient client = new(new() { Endpoints = { proxy }, CallTimeout = Wait.Patience });
            RemoteKeyValueStore store = client.KeyValueStore("kv");

            await Task.WhenAll(Enumerable.Range(0, Writers).Select(writer => AppendAsync(store, [(byte)writer])));

            Assert.Equal("", await File.ReadAllTextAsync(Path.Combine(directory.Path, "error.log")));
            byte[] key = "large"u8.ToArray();
            Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(key, new byte[1_000_000])).Outcome);
            ReplicationException refused =
                await Assert.ThrowsAsync<ReplicationException>(
                    () => store.TryPutAsync(key, new byte[1 << 20]).AsTask());
            Assert.Contains("client_max_body_size", refused.Message, StringComparison.Ordinal);
            Assert.Equal(1_000_000, (await store.GetAsync(key)).Value.Length);
        }
        finally
        {
            nginx.Kill();
            await nginx.WaitForExitAsync();
        }
    }

    private static async Task AppendAsync(RemoteKeyValueStore store, byte[] key)
    {
        for (int i = 0; i < WritesEach; i++)
        {
            Assert.Equal(WriteOutcome.Committed, (await store.AppendAsync(key, new byte[WriteBytes])).Outcome);
        }

        Assert.Equal(WritesEach * WriteBytes, (await store.GetAsync(key)).Value.Length);
    }

    // keepalive_requests is lowered from 1,000, so that this short run also sees nginx close its connections.
    private static string ConfigOf(Uri proxy, Uri node) => $$"""
        daemon off;
        master_process off;
        pid nginx.pid;
        error_log error.log error;
        events {}
        http {
            access_log off;
            client_body_temp_path temp;
            proxy_temp_path temp;
            fastcgi_temp_path temp;
            uwsgi_temp_path temp;
            scgi_temp_path temp;
            keepalive_requests 5;
            server {
                listen {{proxy.Authority}} http2;
                location / { grpc_pass {{node.Authority}}; }
            }
        }
        """;
}
