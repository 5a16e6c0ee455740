using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

/// <summary>A client that knows 64 nodes. Their names all lead to one server, which only passes health checks.
/// </summary>
public sealed class PlacedRouteTests
{
    private const int Nodes = 64;

    private readonly ConcurrentDictionary<string, bool> _dialed = [];
    private readonly PassingPauses _clock = new();

    [Fact]
    public Task Only_the_replicas_of_a_used_route_are_dialed() => RunAsync(async (endpoints, caller) =>
    {
        Assert.DoesNotContain(endpoints.All, node => node.IsInUse);
        Assert.Empty(_dialed);

        await caller.CallAsync(new Refusals(0, new(), _clock), new() { Group = "s#20/64" }, CallKind.Read, default);

        await LoopbackCluster.UntilAsync(() => Task.FromResult(_dialed.Count >= 4));
        Assert.Equal(["node1", "node21", "node22", "node23"], _dialed.Keys.Order(StringComparer.Ordinal));
    });

    [Theory]
    [InlineData(true, 16)]
    [InlineData(false, 90)]
    public Task The_backoff_reaches_its_limit_however_many_nodes_are_known(bool isOverloaded, int count) =>
        RunAsync(async (endpoints, caller) =>
        {
            ReplicaRoute route = endpoints.Routes.Of("s#20/64")!;
            await Task.WhenAll(endpoints.All.Select(node => node.Health.CheckAsync()));
            ReplicationError error = isOverloaded
                ? new() { Reason = RejectReason.Overloaded, Leader = route.Hint.Replicas[0] }
                : new() { Reason = RejectReason.NotLeader };
            Refusals method = new(count, error, _clock);

            var result = await caller.CallAsync(method, new() { Group = "s#20/64" }, CallKind.Read, default);

            Assert.NotNull(result.Response);
            double[] pauses = [.. method.Attempts.Zip(method.Attempts.Skip(1), (a, b) => (b - a).TotalMilliseconds)];
            Assert.InRange(pauses.First(pause => pause > 0), 1, 5);
            Assert.InRange(pauses.Last(pause => pause > 0), 100, 200);
            Assert.InRange(method.Attempts.CountBy(time => time).Max(round => round.Value), 1, 5);
        });

    private async Task RunAsync(Func<EndpointSet, RemoteCaller, Task> test)
    {
        await using GrpcListener server = await OlderNode.StartAsync((_, _, _) => Task.CompletedTask);
        TimeSpan patience = LoopbackCluster.Patience;
        ReplicationClientOptions options = new()
        {
            Endpoints = { new(Node(1).Address) },
            AllowPlaintextBeyondLoopback = true,
            ConnectTimeout = patience,
        };

        // No health check expires, and none starts in the background.
        FakeTimeProvider stopped = new();
        using EndpointSet endpoints = new(options, stopped, NullLogger.Instance, new(Resolve));
        using EndpointSelector selector = new(endpoints, stopped);
        for (int partition = 0; partition < Nodes; partition++)
        {
            endpoints.Routes.Learn(new()
            {
                Group = $"s#{partition}/{Nodes}",
                LeaderId = partition + 1,
                Replicas = { Enumerable.Range(partition, 3).Select(at => Node((at % Nodes) + 1)) },
            });
        }

        Assert.Equal(Nodes, endpoints.All.Length);
        await test(endpoints, new(endpoints, selector, patience, patience, _clock)).WaitAsync(patience);

        NodeHint Node(int id) => new() { NodeId = id, Address = $"http://node{id}:{server.Address.Port}" };
    }

    private IPAddress[] Resolve(string host)
    {
        _dialed[host] = true;
        return [IPAddress.Loopback];
    }

    private sealed class Refusals(int count, ReplicationError error, TimeProvider time)
        : IRemoteMethod<GetRequest, GetResponse>
    {
        public List<DateTimeOffset> Attempts { get; } = [];

        public ValueTask<GetResponse> CallAsync(
            NodeConnection node, GetRequest request, bool isPipelined, CallLimits options)
        {
            Attempts.Add(time.GetUtcNow());
            return Attempts.Count > count
                ? new(new GetResponse())
                : throw ErrorDetails.ToException(ErrorDetails.ToFailure(ErrorDetails.ToException(error, "Refused.")));
        }
    }
}
