using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Reflection.V1Alpha;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Tests.Api;

namespace Replication.Grpc.Tests.Calls;

/// <summary>Server reflection and compression.</summary>
public sealed class StandardFeatureTests
{
    private static readonly Metadata Gzip = new() { { "grpc-internal-encoding-request", "gzip" } };

    [Fact]
    public async Task Reflection_lists_and_describes_the_services()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(node.Channel.Address, new()
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false },
            DisposeHttpClient = true,
        });
        using var call = new ServerReflection.ServerReflectionClient(channel).ServerReflectionInfo();
        await call.RequestStream.WriteAsync(new() { ListServices = "" });
        await call.RequestStream.WriteAsync(new() { FileContainingSymbol = "replication.v1.KeyValue" });
        await call.RequestStream.CompleteAsync();

        List<ServerReflectionResponse> responses = await call.ResponseStream.ReadAllAsync().ToListAsync();

        Assert.Superset(
            new HashSet<string> { "grpc.health.v1.Health", "replication.v1.KeyValue", "replication.v1.Membership" },
            responses[0].ListServicesResponse.Service.Select(service => service.Name).ToHashSet());
        ByteString file = responses[1].FileDescriptorResponse.FileDescriptorProto[0];
        Assert.Contains(FileDescriptorProto.Parser.ParseFrom(file).Service[0].Method, m => m.Name == "PipelineMany");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_response_is_compressed_only_if_its_request_is(bool isCompressed)
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        PutRequest put = PutOf(100_000);
        await node.Channel.KeyValue.PutAsync(put, Gzip);
        CallAttempt attempt = CallAttempt.Begin(isUnary: true);

        GetResponse response =
            await node.Channel.KeyValue.GetAsync(new() { Group = put.Group, Key = put.Key }, isCompressed ? Gzip : []);

        Assert.Equal(put.Value, response.Value);
        Assert.Equal(isCompressed, attempt.Response!.Headers.Contains("grpc-encoding"));
    }

    [Fact]
    public async Task The_message_limit_applies_after_decompression()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();

        RpcException error = await Assert.ThrowsAsync<RpcException>(
            () => node.Channel.KeyValue.PutAsync(PutOf(5 << 20), Gzip).ResponseAsync);

        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.Equal("The decompressed message exceeds 4194304 bytes.", error.Status.Detail);
    }

    private static PutRequest PutOf(int bytes) =>
        new() { Group = MemoryHost.Group, Key = ByteString.CopyFrom(1), Value = ByteString.CopyFrom(new byte[bytes]) };
}
