using System.Reflection;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Replication.Grpc.Api.V1;
using static Replication.SystemTests.Overload.RequestShape;
using E = Etcdserverpb;
using LogService = Replication.Grpc.Api.V1.Log;

namespace Replication.SystemTests.Overload;

/// <summary>For every route of both ports, the requests that cost most at default options.</summary>
internal sealed class LargestRequests(Random random)
{
    public const string Store = "hot";
    public const string Log = "events";

    private const int MiB = 1 << 20;
    private const int LargeValues = 64;

    private static readonly KeySelector Everything = new() { Start = Text("a") };
    private static readonly RangeRead LargeRange = new() { Keys = Everything, Limit = 10_000 };

    // Two of these fit in a batch, and appends have room.
    private readonly ByteString _value = Noise(random, MiB - 8192);

    /// <summary>Lists the writes that give the other requests large effects and responses.</summary>
    public IEnumerable<RequestShape> Preload() => Enumerable.Range(0, LargeValues)
        .Select(i => Of(KeyValue.Descriptor, "Put", new PutRequest { Group = Store, Key = Large(i), Value = _value }))
        .Concat(Enumerable.Range(0, 16)
            .Select(i => Of(E.KV.Descriptor, "Put", new E.PutRequest { Key = Large(i), Value = _value })));

    public RequestShape[] List()
    {
        RequestShape[] legal =
        [
            .. StoreWrites().Concat(StoreReads()).Select(shape => shape with { IsForAnyStore = true }),
            .. SharedStreams(), .. LogRequests(), .. EtcdRequests(),
        ];

        // The other routes carry no data. Each gets the largest message, so a new route is covered too.
        IEnumerable<ServiceDescriptor> services = typeof(KeyValue).Assembly.GetTypes()
            .Select(type => type.GetProperty("Descriptor", BindingFlags.Public | BindingFlags.Static)?.GetValue(null))
            .OfType<ServiceDescriptor>().Concat(E.RpcReflection.Descriptor.Services);
        byte[] padding = Padding((4 * MiB) - 1024);
        byte[] etcdPadding = Padding((3 * MiB / 2) - 1024);
        return
        [
            .. legal,
            .. services.SelectMany(service => service.Methods).Except(legal.Select(shape => shape.Method))
                .OrderBy(method => method.FullName, StringComparer.Ordinal)
                .Select(method => new RequestShape(method, padding) { IsLegal = false })
                .Select(shape => shape.IsEtcd ? shape with { Body = etcdPadding } : shape),
        ];
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static ByteString Large(int number) => Text($"large/{number}");

    private static IEnumerable<T> Many<T>(int count, Func<int, T> make) => Enumerable.Range(0, count).Select(make);

    private static ByteString Noise(Random random, int length)
    {
        byte[] bytes = new byte[length];
        random.NextBytes(bytes);
        return ByteString.CopyFrom(bytes);
    }

    private static byte[] Padding(int length)
    {
        using MemoryStream bytes = new();
        using CodedOutputStream output = new(bytes);
        output.WriteTag(2000, WireFormat.WireType.LengthDelimited);
        output.WriteBytes(ByteString.CopyFrom(new byte[length]));
        output.Flush();
        return bytes.ToArray();
    }

    private static BatchRequest Batch(int count, Operation.Types.Kind kind, Func<int, ByteString> key, ByteString value)
    {
        IEnumerable<Operation> all = Many(count, i => new Operation { Kind = kind, Key = key(i), Value = value });
        return new() { Group = Store, Operations = { all } };
    }

    private static ChangesRequest Changes(long from) =>
        new() { Group = Store, Keys = Everything, FromRevision = from, IncludePrevious = true, MaxBytes = 3 * MiB };

    private static RequestShape[] StoreReads() =>
    [
        Of(KeyValue.Descriptor, "Get", new GetRequest { Key = Large(0) }),
        Of(KeyValue.Descriptor, "Scan", new ScanRequest { Limit = 10_000 }),
        Of(KeyValue.Descriptor, "Range", new RangeRequest { Query = LargeRange }),
        Of(KeyValue.Descriptor, "RangeStream", new RangeRequest { Query = LargeRange, MaxPages = 2 }),
        Of(KeyValue.Descriptor, "Batch", Batch(3, Operation.Types.Kind.Get, Large, ByteString.Empty)),
        Of(History.Descriptor, "Watch", Changes(from: 0)),
        Of(History.Descriptor, "Watch", Changes(from: 2)),
        Of(History.Descriptor, "ReadChanges", Changes(from: 2)),
        Of(Leases.Descriptor, "List", new ListLeasesRequest()),
        Of(Backups.Descriptor, "Export", new ExportGroupRequest { HoldId = 1, RecordsLayout = true }),
        Of(NodeDiagnostics.Descriptor, "HashData", new HashDataRequest { MaxKeys = 10_000 }),
    ];

    private RequestShape[] StoreWrites()
    {
        TxnRequest putAndRead = new()
        {
            Then =
            {
                Many(2, i => new TxnOp { Put = new() { Key = Large(i), Value = _value } }),
                new TxnOp { GetRange = LargeRange },
            },
        };
        ByteString longKey = Noise(random, 1900);
        IEnumerable<TxnOp> expiring = Many(1024, i => new TxnOp
        {
            Put = new() { Key = ByteString.CopyFrom([.. Text($"ttl/{i}"), .. longKey]), TtlMs = 5000 },
        });
        return
        [
            Of(KeyValue.Descriptor, "Put", new PutRequest { Key = Text("full"), Value = Noise(random, MiB) }),
            Of(KeyValue.Descriptor, "Delete", new DeleteRequest { Key = Text("full") }),
            Of(KeyValue.Descriptor, "Append", new AppendRequest { Key = Text("full"), Suffix = _value }),
            Of(KeyValue.Descriptor, "CompareAndSet",
                new CompareAndSetRequest { Key = Large(0), Expected = _value, Value = _value }),
            Of(KeyValue.Descriptor, "Batch", Batch(2, Operation.Types.Kind.Put, Large, _value)),
            Of(KeyValue.Descriptor, "Batch", Batch(1024, Operation.Types.Kind.Put, i => Text($"small/{i}"), longKey)),
            Of(KeyValue.Descriptor, "Batch", Batch(1024, Operation.Types.Kind.Append, Large, Text("!"))),
            Of(KeyValue.Descriptor, "Txn", putAndRead),
            Of(KeyValue.Descriptor, "TentativeTxn", putAndRead),
            Of(KeyValue.Descriptor, "Txn", new TxnRequest { Then = { expiring } }),
            Of(KeyValue.Descriptor, "OpenSession", new OpenSessionRequest()),
            Of(Leases.Descriptor, "Grant", new GrantLeaseRequest { TtlMs = 5000 }),
        ];
    }

    private RequestShape[] SharedStreams()
    {
        PipelinedCall put = new() { Id = 1, Put = new() { Group = Store, Key = Large(1), Value = _value } };
        IEnumerable<PipelinedCall> gets =
            Many(128, i => new PipelinedCall { Id = (ulong)i + 1, Get = new() { Group = Store, Key = Large(i) } });
        IEnumerable<WatchCommand> watches = Many(100, i => new WatchCommand { Id = (ulong)i + 1, Start = Changes(2) });
        return
        [
            Of(KeyValue.Descriptor, "PipelineMany", new PipelinedCalls { Calls = { put } }) with { Messages = 8 },
            Of(KeyValue.Descriptor, "PipelineMany", new PipelinedCalls { Calls = { gets } }),
            Of(KeyValue.Descriptor, "CommitBatch",
                new CommitBatchRequest { Batch = Batch(2, Operation.Types.Kind.Put, Large, _value) }),
            Of(History.Descriptor, "WatchMany", new WatchCommands { Commands = { watches } }),
            Of(KeyValue.Descriptor, "Status", new StatusRequest()),
            Of(NodeDiagnostics.Descriptor, "GetReport", new NodeReportRequest { IncludeActivity = true }),
        ];
    }

    private RequestShape[] LogRequests()
    {
        IEnumerable<LogBatchItem> records = Many(1000, _ => new LogBatchItem { Value = Noise(random, 1000) });
        return
        [
            Of(LogService.Descriptor, "Append", new LogAppendRequest { Group = Log, Value = Noise(random, MiB) }),
            Of(LogService.Descriptor, "AppendBatch", new LogAppendBatchRequest { Group = Log, Records = { records } }),
            Of(LogService.Descriptor, "Read", new LogReadRequest { Group = Log, From = 1 }),
            Of(LogService.Descriptor, "Subscribe", new LogSubscribeRequest { Group = Log, From = 1 }),
            Of(LogService.Descriptor, "ReadStream", new LogStreamRequest { Group = Log, From = 1 }),
        ];
    }

    private RequestShape[] EtcdRequests()
    {
        E.PutRequest put = new() { Key = Text("full"), Value = Noise(random, (3 * MiB / 2) - 1024), PrevKv = true };
        E.RangeRequest list = new() { Key = Text("a"), RangeEnd = Text("z") };
        E.WatchCreateRequest watch = new() { Key = list.Key, RangeEnd = list.RangeEnd, PrevKv = true };
        E.RequestOp read = new() { RequestRange = new() { Key = Large(0) } };
        return
        [
            Of(E.KV.Descriptor, "Put", put),
            Of(E.KV.Descriptor, "Range", list),
            Of(E.KV.Descriptor, "DeleteRange", new E.DeleteRangeRequest { Key = put.Key, PrevKv = true }),
            Of(E.KV.Descriptor, "Txn", new E.TxnRequest { Success = { read, new E.RequestOp { RequestPut = put } } }),
            Of(E.KV.Descriptor, "Txn", new E.TxnRequest { Success = { Many(24, _ => read) } }),
            Of(E.Watch.Descriptor, "Watch", new E.WatchRequest { CreateRequest = watch }) with { Messages = 100 },
            Of(E.Watch.Descriptor, "Watch", new E.WatchRequest { CreateRequest = new(watch) { StartRevision = 2 } }),
            Json("Put", "kv/put", put),
            Json("Range", "kv/range", new E.RangeRequest(list) { Limit = 8 }),
        ];

        static RequestShape Json(string method, string path, IMessage request) =>
            new(E.KV.Descriptor.FindMethodByName(method), Encoding.UTF8.GetBytes($"{request}"))
            {
                JsonPath = $"v3/{path}",
            };
    }
}
