using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cluster.Nodes.Shell;
using Replication.Geo.State;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Authorization;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>Calls every route that the servers have mapped, so a new route is tested without being listed.</summary>
[Trait("Size", "Large")]
public sealed class RouteTests : GuardedNodeTest
{
    private static readonly Marshaller<byte[]> Bytes = new(bytes => bytes, bytes => bytes);
    private static readonly ByteString Secret = ByteString.CopyFromUtf8("secret");

    private static readonly Dictionary<string, MethodDescriptor> Declared = typeof(GetRequest).Assembly.GetTypes()
        .Select(type => type.GetProperty("Descriptor", typeof(ServiceDescriptor))?.GetValue(null))
        .OfType<ServiceDescriptor>()
        .SelectMany(service => service.Methods).ToDictionary(method => $"/{method.Service.FullName}/{method.Name}");

    [Fact]
    public async Task Every_route_but_health_needs_credentials_and_a_rule()
    {
        await using GatewayServer gateway = new(Secure(new()), "kv");
        await gateway.StartAsync(new GatewayTests.Reader(_ => Local));
        string[] founding = [.. Declared.Keys.Except(Transport.Routes).Except(gateway.Routes)];
        Assert.Equal(3, founding.Length);

        await CheckAsync(Transport.Address!, Transport.Routes);
        await CheckAsync(gateway.Address!, gateway.Routes);

        var members = TestCluster.OnLoopback(1, "https");
        using FoundingDirectory directory = FoundingDirectory.Open(
            new InMemoryFileSystem(), new(MemoryJudge.Cluster, new(1), Guid.NewGuid()), members)!;
        using CancellationTokenSource stop = new();
        TaskCompletionSource listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task waiting = GrpcTransport.WaitForBootstrapAsync(
            Secure(new() { Listen = { Port = members[0].Address.Port } }), directory, allowed: default,
            NullLoggerFactory.Instance, Issuer, listening.SetResult, stop.Token);
        await await Task.WhenAny(listening.Task, waiting);
        await CheckAsync(members[0].Address, founding);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Fact]
    public async Task Rights_on_one_prefix_open_only_the_routes_that_touch_no_other_key()
    {
        long revision = (await Local.PutAsync("secret", "1")).Revision;
        GrpcChannel channel = RawChannel();
        List<string> open = [];
        foreach (string route in Transport.Routes.Where(Declared.ContainsKey))
        {
            if (await CallAsync(channel, route, Bearer("app")) != RejectReason.AccessDenied)
            {
                open.Add(route["/replication.v1.".Length..]);
            }
        }

        // The streams have no calls here, and the lease has no keys. StoreAccessTests covers both.
        Assert.Equal(
            "Catalog/ListStores ClusterNodes/GetPlacement "
            + "GeoLinks/Locate History/Hold History/WatchMany Indexes/List KeyValue/CloseSession "
            + "KeyValue/GetOutcome "
            + "KeyValue/OpenSession KeyValue/PipelineMany KeyValue/Status Leases/Get Leases/Grant "
            + "Leases/KeepAlive Leases/Revoke LinkAdmin/GetStatus Log/GetInfo Membership/GetMembers "
            + "NodeDiagnostics/GetReport Routing/Locate StampedWrites/GetBasis StampedWrites/RevokeLease",
            string.Join(' ', open.Order(StringComparer.Ordinal)));
        Assert.Equal(revision, (await Local.GetAsync("secret")).ModRevision);
    }

    [Fact]
    public async Task A_route_without_a_rule_is_denied_to_an_administrator()
    {
        NullLoggerFactory logs = NullLoggerFactory.Instance;
        GrpcTransportOptions options = Secure(new());
        await using AccessGate gate = new(options.Access, "", new(() => [], new(_ => null)), logs, Issuer);
        await using GrpcListener server =
            new(options.Listen, new ServiceTable().Add(new NewService()), null, logs, default, gate: gate);
        await server.StartAsync(default);

        Assert.Equal(
            RejectReason.AccessDenied, await CallAsync(RawChannel(server.Address), "/test.New/Upload", Bearer("root")));
    }

    private static IMessage RequestOf(MessageDescriptor type, string method)
    {
        IMessage request = type.Parser.ParseFrom(ByteString.Empty);
        (request as BatchRequest)?.Operations.Add(new Operation { Kind = Operation.Types.Kind.Get, Key = Secret });
        (request as TxnRequest)?.Conditions.Add(new TxnCompare { Key = Secret, ModRevision = 1 });
        foreach (FieldDescriptor field in type.Fields.InDeclarationOrder())
        {
            object? value = (field.Name, field.FieldType) switch
            {
                ("group", _) => "kv",
                ("key" or "from", FieldType.Bytes) => Secret,
                ("keys" or "query" or "batch", FieldType.Message) => RequestOf(field.MessageType, method),
                ("index", FieldType.Message) =>
                    new IndexDefinition("secret", "pin", [new("pin", IndexMemberType.String)]).ToApi(),
                ("message", _) => ByteString.CopyFrom(
                    new LinkMessage(method == "Pull" ? LinkCall.StreamSnapshot : LinkCall.Delete, "dr").Encode()),
                _ => null,
            };
            if (value is not null)
            {
                field.Accessor.SetValue(request, value);
            }
        }

        return request;
    }

    // On the wire, every kind of call is a duplex stream.
    private static async Task<RejectReason?> CallAsync(GrpcChannel channel, string route, Metadata? credentials)
    {
        string[] parts = route.Split('/');
        using var call = channel.CreateCallInvoker().AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, parts[1], parts[2], Bytes, Bytes), null,
            new(credentials, DateTime.UtcNow + Wait.Patience));
        try
        {
            MethodDescriptor? method = Declared.GetValueOrDefault(route);
            await call.RequestStream.WriteAsync(
                method is null ? [] : RequestOf(method.InputType, method.Name).ToByteArray());
            await call.RequestStream.CompleteAsync();
        }
        catch (Exception e) when (e is RpcException or InvalidOperationException or IOException)
        {
            // The server has already ended the call, and the read reports why.
        }

        Exception? error = await Record.ExceptionAsync(() => call.ResponseStream.MoveNext());
        return error is null ? null : ErrorDetails.Find((RpcException)error)?.Reason;
    }

    private async Task CheckAsync(Uri server, IEnumerable<string> routes)
    {
        GrpcChannel channel = RawChannel(server);
        (Metadata nobody, Metadata root) = (Bearer("nobody"), Bearer("root"));
        foreach (string route in routes)
        {
            if (route.StartsWith("/grpc.health.v1.Health/", StringComparison.Ordinal))
            {
                Assert.Null(await CallAsync(channel, route, null));
                continue;
            }

            Assert.Equal($"{route} Unauthenticated", $"{route} {await CallAsync(channel, route, null)}");
            Assert.Equal($"{route} AccessDenied", $"{route} {await CallAsync(channel, route, nobody)}");

            // Only nodes pull.
            bool isDenied = await CallAsync(channel, route, root) == RejectReason.AccessDenied;
            Assert.True(isDenied == (route == "/replication.v1.GeoLinks/Pull"), route);
        }
    }

    [BindServiceMethod(typeof(NewService), nameof(BindService))]
    public class NewService
    {
        public static void BindService(ServiceBinderBase binder, NewService? service) => binder.AddMethod(
            new Method<byte[], byte[]>(MethodType.ClientStreaming, "test.New", nameof(Upload), Bytes, Bytes),
            service is null ? null! : new ClientStreamingServerMethod<byte[], byte[]>(service.Upload));

        public virtual Task<byte[]> Upload(IAsyncStreamReader<byte[]> requests, ServerCallContext context) =>
            Task.FromResult<byte[]>([]);
    }
}
