using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Replication.Etcd.Json;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;

namespace Replication.Grpc.Tests.Etcd;

public sealed class EtcdGatewayTests
{
    [Fact]
    public async Task Calls_and_errors_have_the_format_of_etcd()
    {
        await using EtcdCluster cluster =
            await EtcdCluster.StartAsync(define: node => node.Options.MemoryLimitBytes = 256 << 20);

        // A double would round this id.
        await PostAsync("lease/grant", """{"ID": 9007199254740993, "TTL": 600.0}""", 200, "\"9007199254740993\"");
        await PostAsync("lease/keepalive", """{"ID": "9007199254740993"}""", 200, "\"TTL\":\"600\"}}\n");
        await PostAsync("kv/lease/leases", "", 200, """leases":[{"ID":"9007199254740993"}]""");
        await PostAsync("kv/put", """{"key": "+/8=", "lease": null, "retry": {"a": "\"}"}}""", 200, "raft_term");
        await PostAsync(
            "kv/txn",
            """
            {"compare": [{"key": "-_8", "target": "CREATE", "createRevision": 0}],
             "failure": [{"request_range": {"key": "+/8="}}]}
            """,
            200, """kvs":[{"key":"+/8=","create_revision":"2","mod_revision":"2","version":"1"}],"count":"1"}""");
        await PostAsync("kv/put", "{}", 400, """{"error":"etcdserver: key is not provided","code":3,"message":""");
        await PostAsync("kv/txn", """{"compare": [{"target": "MODE"}]}""", 400, "field 'target'");
        await PostAsync("kv/put", $$"""{"value": "{{new string('A', 4 << 20)}}"}""", 400, "request is too large");
        await PostAsync("watch", "{", 400, """{"error":{"grpc_code":3,"http_code":400,""");
        await cluster.PutAsync("k", new('v', 1 << 20));
        string reads = string.Join(',', Enumerable.Repeat("""{"request_range": {"key": "aw=="}}""", 9));
        await PostAsync("kv/txn", $$"""{"success": [{{reads}}]}""", 429, "JSON limit");
        await PostAsync("lock/lock", "{}", 501, "\"code\":12");
        Assert.Equal(
            """{"etcdserver":"3.6.0","etcdcluster":"3.6.0"}""",
            await cluster.Http.GetStringAsync(new Uri(cluster.Address(), "version")));
        cluster.Http.DefaultRequestHeaders.Add("Origin", "null");
        await PostAsync("kv/put", """{"key": "aw=="}""", 403, "Origin");

        async Task PostAsync(string path, string body, int status, string expected)
        {
            using HttpResponseMessage response =
                await cluster.Http.PostAsync(new Uri(cluster.Address(), "v3/" + path), new StringContent(body));
            Assert.Contains(expected, await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
            Assert.Equal(status, (int)response.StatusCode);
        }
    }

    [Fact]
    public async Task A_watch_streams_lines_until_its_client_hangs_up()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync();
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false, ResponseDrainTimeout = default });
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(cluster.Address(), "v3/watch"));
        request.Content = new StringContent("""{"create_request": {"key": "aw==", "filters": ["NOPUT"]}}""");
        using (HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead))
        {
            using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
            Assert.True((bool)(await NextAsync(lines))["created"]!);
            await cluster.PutAsync("k");
            await cluster.Kv().DeleteRangeAsync(new() { Key = EtcdCluster.Bytes("k") });

            Assert.Equal(
                """[{"type":"DELETE","kv":{"key":"aw==","mod_revision":"3"}}]""",
                (await NextAsync(lines))["events"]!.ToJsonString());
        }

        await Wait.UntilAsync(() => cluster.Store().WatchCount == 0);

        static async Task<JsonNode> NextAsync(StreamReader lines) =>
            JsonNode.Parse((await lines.ReadLineAsync().WaitAsync(Wait.Patience))!)!["result"]!;
    }

    [Fact]
    public async Task Requests_are_read_as_protobuf_formats_them_and_damaged_ones_fail_cleanly()
    {
        Random random = new(1);
        for (int i = 0; i < 300; i++)
        {
            ByteString key = ByteString.CopyFrom(random.GetItems<byte>([0, 62, 251, 255], random.Next(9)));
            var result = (Compare.Types.CompareResult)(i % 4);
            TxnRequest request = new()
            {
                Compare = { new Compare { RangeEnd = key, Lease = -random.NextInt64(), Result = result } },
                Success = { new RequestOp { RequestPut = new() { Key = key, PrevKv = i % 2 == 0 } } },
                Failure = { new RequestOp { RequestTxn = new() }, new RequestOp() },
            };
            byte[] json = Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(request));
            PipeReader body = Open([.. json, .. json, (byte)'\n']);

            Assert.Equal(request, await ReadAsync(body));
            Assert.Equal(request, await ReadAsync(body));
            Assert.Null(await ReadAsync(body));

            json[random.Next(json.Length)] = random.GetItems<byte>([.. "{}[]\"\\9e-:"u8, 255], 1)[0];
            Exception? error = await Record.ExceptionAsync(() => ReadAsync(Open(json)));
            Assert.True(error is null or RpcException { StatusCode: StatusCode.InvalidArgument }, $"{error}");
        }

        static PipeReader Open(byte[] bytes) =>
            PipeReader.Create(new MemoryStream(bytes), new(bufferSize: 16, minimumReadSize: 1));

        static async Task<TxnRequest?> ReadAsync(PipeReader body)
        {
            await using JsonRequests requests = new(body, null, RequestMemory.Unlimited, TimeProvider.System);
            return await requests.ReadAsync<TxnRequest>(default);
        }
    }
}
