using System.Globalization;
using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;

namespace Replication.SystemTests.Etcd;

/// <summary>Sends the same requests to etcd and to three nodes, and compares whole responses and errors.</summary>
[Collection(nameof(EtcdCluster))]
public sealed class RawDifferentialTests(ITestOutputHelper output)
{
    private static readonly string[] Outcomes =
    [
        "event", "compacted watch", "refused watch", "has been compacted", "future revision", "lease not found",
        "lease already exists", "key is not provided", "key not found", "duplicate key", "too many operations",
        "request is too large",
    ];

    private readonly SortedDictionary<string, int> _counts = [];
    private RawRequests _requests = null!;
    private RawClient _etcd = null!;
    private RawClient _node = null!;
    private bool _useJson;

    [Fact]
    public Task A_short_run_equals_etcd() => RunAsync(seed: 1, rounds: 60);

    [Theory]
    [Trait("Size", "Full")]
    [InlineData(2)]
    [InlineData(3)]
    public Task A_long_run_equals_etcd(int seed) => RunAsync(seed, rounds: 500);

    private async Task RunAsync(int seed, int rounds)
    {
        using RealEtcd etcd = new();
        await using EtcdCluster cluster = new();
        await Task.WhenAll(cluster.InitializeAsync().AsTask(), EtcdCluster.HealthyAsync(etcd.Url));
        using RawClient reference = new(etcd.Url);
        (_etcd, _requests) = (reference, new(new Random(seed)));
        for (int round = 0; round < rounds; round++)
        {
            using RawClient node = new(cluster.Urls[round % 3]);
            (_node, _useJson) = (node, round % 2 == 1);
            await RunRoundAsync();
            if (round < 2)
            {
                await CompareRareCasesAsync();
            }
        }

        output.WriteLine($"Revision {_requests.Revision}: {string.Join(", ", _counts)}");
        foreach (string outcome in Outcomes)
        {
            Assert.Matches(outcome, string.Join('\n', _counts.Keys));
        }
    }

    private async Task RunRoundAsync()
    {
        await CompareAsync(new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) });
        WatchRequest watch = new() { CreateRequest = _requests.Watch() };
        await using IAsyncEnumerator<JsonNode> expected = _etcd.SendAsync(_useJson, watch).GetAsyncEnumerator();
        await using IAsyncEnumerator<JsonNode> actual = _node.SendAsync(_useJson, watch).GetAsyncEnumerator();
        AssertEqual(watch, await NextAsync(expected), await NextAsync(actual));
        bool isRefused = expected.Current["canceled"] is not null;
        bool isCompacted = watch.CreateRequest.StartRevision is > 0 and long start && start < _requests.Compacted;
        if (!isRefused && isCompacted)
        {
            AssertEqual(watch, await NextAsync(expected), await NextAsync(actual));
        }

        // A compaction could overtake the watch on only one of the systems.
        ILookup<bool, IMessage> compacts =
            Enumerable.Range(0, 20).Select(_ => _requests.Next()).ToLookup(each => each is CompactionRequest);
        await CompareAsync(compacts[false]);
        Count(isRefused ? "refused watch" : isCompacted ? "compacted watch" : "watch");
        if (!isRefused && !isCompacted)
        {
            // One of the last two changes passes the filter.
            ByteString key = watch.CreateRequest.Key;
            PutRequest put = new() { Key = key };
            await CompareAsync(put, put, new DeleteRangeRequest { Key = key });
            long last = _requests.Revision
                - watch.CreateRequest.Filters.Count(filter => filter == WatchCreateRequest.Types.FilterType.Nodelete);
            JsonArray events = await EventsAsync(expected, last);
            AssertEqual(watch, events, await EventsAsync(actual, last));
            Count("event", events.Count);
        }

        await CompareAsync(compacts[true]);
    }

    private Task CompareRareCasesAsync()
    {
        ByteString key = ByteString.CopyFromUtf8("large");
        RequestOp read = new() { RequestRange = new() { Key = key } };
        PutRequest lacksKeyAndLease = new() { Key = key, IgnoreValue = true, Lease = 99 };
        return CompareAsync(
            lacksKeyAndLease,
            new TxnRequest { Success = { new RequestOp { RequestPut = lacksKeyAndLease } } },
            new TxnRequest { Success = { Enumerable.Repeat(read, 128) } },
            new TxnRequest { Success = { Enumerable.Repeat(read, 129) } },
            new TxnRequest { Success = { new RequestOp() } },
            new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[1_570_000]) },
            new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[1_580_000]) },
            new DeleteRangeRequest { Key = key, PrevKv = true });
    }

    private async Task CompareAsync(params IEnumerable<IMessage> requests)
    {
        foreach (IMessage request in requests)
        {
            JsonNode[] both = await Task.WhenAll(
                _etcd.SendAsync(_useJson, request).SingleAsync().AsTask(),
                _node.SendAsync(_useJson, request).SingleAsync().AsTask());
            AssertEqual(request, both[0], both[1]);
            Count((string?)both[0]["message"] ?? request.Descriptor.Name);
            if (both[0]["header"] is { } header)
            {
                _requests.Revision = Number(header["revision"]);
                _requests.Compacted = (request as CompactionRequest)?.Revision ?? _requests.Compacted;
            }
        }
    }

    private void Count(string outcome, int count = 1) => _counts[outcome] = _counts.GetValueOrDefault(outcome) + count;

    private void AssertEqual(IMessage request, JsonNode expected, JsonNode actual)
    {
        (string theirs, string ours) = (Describe(expected), Describe(actual));
        if (theirs != ours)
        {
            Assert.Fail($"{request.Descriptor.Name} at {_requests.Revision}: {request}\netcd: {theirs}\nours: {ours}");
        }
    }

    private static long Number(JsonNode? text) => long.Parse((string)text!, CultureInfo.InvariantCulture);

    private static async Task<JsonNode> NextAsync(IAsyncEnumerator<JsonNode> stream) =>
        await stream.MoveNextAsync() ? stream.Current : throw new IOException("The watch ended.");

    // Timing decides how events are batched.
    private static async Task<JsonArray> EventsAsync(IAsyncEnumerator<JsonNode> stream, long last)
    {
        JsonArray events = [];
        for (long revision = 0; revision < last;)
        {
            JsonNode response = await NextAsync(stream);
            Assert.True(response["events"] is JsonArray, $"{response["message"]} {response["cancel_reason"]}");
            foreach (JsonNode? change in response["events"]!.AsArray())
            {
                revision = Number(change!["kv"]!["mod_revision"]);
                Assert.InRange(revision, 2, Number(response["header"]!["revision"]));
                change["watch_id"] = response["watch_id"]?.DeepClone();
                events.Add(change.DeepClone());
            }
        }

        return events;
    }

    /// <summary>Prints a response without what differs between any two etcd clusters.</summary>
    private static string Describe(JsonNode? node, string name = "") => (name, node) switch
    {
        ("cluster_id" or "member_id" or "raft_term", _) => $"{node!.GetValueKind()}",

        // Debian's etcd has an old grpc-gateway. Later versions map FAILED_PRECONDITION to 400.
        ("http_status", _) when (int)node! == 412 => "400",
        ("TTL", _) when node!.Parent!["grantedTTL"] is not null => $"about {Math.Round(Number(node) / 10_000.0)}",
        ("keys" or "leases", JsonArray set) => $"[{string.Join(',', set.Select(item => Describe(item)).Order())}]",
        (_, JsonArray list) => $"[{string.Join(',', list.Select(item => Describe(item)))}]",
        (_, JsonObject fields) =>
            $"({string.Join(' ', fields.Select(each => $"{each.Key}={Describe(each.Value, each.Key)}").Order())})",
        _ => node?.ToJsonString() ?? "null",
    };
}
