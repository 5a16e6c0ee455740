using Google.Protobuf.Reflection;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Calls;
using V1 = Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Calls;

public sealed class UrgentLaneTests
{
    [Theory, InlineData("KeepAlive"), InlineData("Revoke"), InlineData("CommitConsumer")]
    public async Task A_renewal_leaves_a_busy_connection_unless_the_node_refuses_another(string method)
    {
        using Connection usual = new();
        using Connection spare = new();
        using HttpMessageInvoker lane = new(new UrgentLane(usual, spare, new FakeTimeProvider()));
        List<Task> stuck = [SendAsync(method)];
        stuck.AddRange(Enumerable.Range(0, 9).Select(_ => SendAsync("Append")));
        Assert.Equal((10, 0), (usual.Calls, spare.Calls));

        spare.Response.SetResult(new() { Headers = { { "grpc-status", "8" } } });
        Task refused = SendAsync(method);
        Assert.Equal((10, 1), (usual.Calls, spare.Calls));
        await refused;
        stuck.Add(SendAsync(method));
        Assert.Equal((11, 1), (usual.Calls, spare.Calls));

        usual.Response.SetResult(new());
        await Task.WhenAll(stuck);

        Task SendAsync(string name)
        {
            MethodDescriptor found =
                V1.Leases.Descriptor.FindMethodByName(name) ?? V1.Log.Descriptor.FindMethodByName(name);
            return lane.SendAsync(new(HttpMethod.Post, $"http://127.0.0.1/{found.Service.FullName}/{name}"), default);
        }
    }

    private sealed class Connection : HttpMessageHandler
    {
        public TaskCompletionSource<HttpResponseMessage> Response { get; } = new();

        public int Calls { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Calls++;
            return Response.Task;
        }
    }
}
