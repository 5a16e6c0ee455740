using System.Collections.Concurrent;
using System.Net;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>A client that knows 64 nodes. Their names all lead to one server, which only passes health checks.
/// </summary>
public sealed class PlacedRouteTests
{
    private const int Nodes = 64;

    private readonly ConcurrentDictionary<string, bool> _dialed = [];
    private readonly PassingPauses _clock = new() { PauseMax = TimeSpan.FromSeconds(1) };

    [Fact]
    public Task Only_the_replicas_of_a_used_route_are_dialed() => RunAsync(async (endpoints, caller) =>
    {
        Assert.DoesNotContain(endpoints.All, node => node.IsInUse);
        Assert.Empty(_dialed);

        await caller.CallAsync(new Refusals(0, new(), _clock), new() { Group = "s#20/64" }, default);

        await Wait.UntilAsync(() => _dialed.Count >= 4);
        Assert.Equal(["node1", "node21", "node22", "node23"], _dialed.Keys.Order(StringComparer.Ordinal));
    });

    [Theory]
    [InlineData(true, 10, 1000)]
    [InlineData(false, 90, 200)]
    public Task The_backoff_reaches_its_limit_however_many_nodes_are_known(bool isOverloaded, int count, int max) =>
        RunAsync(async (endpoints, caller) =>
        {
            ReplicaRoute route = endpoints.Routes.Of("s#20/64")!;
            await Task.WhenAll(endpoints.All.Select(node => node.Health.CheckAsync()));
            ReplicationError error = isOverloaded
                ? new() { Reason = RejectReason.Overloaded, Leader = route.Hint.Replicas[0] }
                : new() { Reason = RejectReason.NotLeader };
            Refusals method = new(count, error, _clock);

            var result = await caller.CallAsync(method, new() { Group = "s#20/64" }, default);

            Assert.NotNull(result.Response);
            double[] pauses = [.. method.Attempts.Zip(method.Attempts.Skip(1), (a, b) => (b - a).TotalMilliseconds)];
            Assert.InRange(pauses.First(pause => pause > 0), 1, 5);
            Assert.InRange(pauses.Last(pause => pause > 0), max / 2, max);
            Assert.InRange(method.Attempts.CountBy(time => time).Max(round => round.Value), 1, 5);
        });

    [Theory, InlineData("s#0/64", true), InlineData("unplaced", true), InlineData("unplaced", false)]
    public Task A_timeout_at_a_node_that_serves_other_calls_gets_more_time_and_no_reconnect(string name, bool serves) =>
        RunAsync(async (endpoints, caller) =>
        {
            await Task.WhenAll(endpoints.All.Take(4).Select(node => node.Health.CheckAsync()));
            Array.ForEach(serves ? endpoints.All : [], node => node.Served.Record());
            TwoTimeouts method = new();

            await caller.CallAsync(method, new() { Group = name }, default);

            Assert.Equal(serves ? "1 2 4" : "1 1 1", string.Join(' ', method.Seconds));
            Assert.Equal(!serves, endpoints.All.Any(node => node.IsAvoided));
        });

    [Fact]
    public Task A_call_is_sent_only_with_a_permit_and_returns_it() => RunAsync(async (_, caller) =>
    {
        using SemaphoreSlim permits = new(0);
        Refusals method = new(0, new(), _clock);
        Task call = caller.CallInTurnAsync(permits, method, new() { Group = "a" }, default);
        await caller.CallAsync(method, new() { Group = "a" }, default);
        Assert.Single(method.Attempts);

        permits.Release();
        await call;
        Assert.Equal((2, 1), (method.Attempts.Count, permits.CurrentCount));
    });

    private async Task RunAsync(Func<EndpointSet, RemoteCaller, Task> test)
    {
        await using GrpcListener server = await ScriptedNode.StartAsync((_, _, _) => Task.CompletedTask);
        TimeSpan patience = Wait.Patience;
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
        await test(endpoints, new(endpoints, selector, patience, TimeSpan.FromSeconds(1), _clock)).WaitAsync(patience);

        NodeHint Node(int id) => new() { NodeId = id, Address = $"http://node{id}:{server.Address.Port}" };
    }

    private IPAddress[] Resolve(string host)
    {
        _dialed[host] = true;
        return [IPAddress.Loopback];
    }

    private sealed class TwoTimeouts : IRemoteMethod<GetRequest, GetResponse>
    {
        public RemoteMethod Descriptor => KeyValueMethods.Get;

        public List<int> Seconds { get; } = [];

        public ValueTask<GetResponse> CallAsync(
            NodeConnection node, GetRequest request, bool isPipelined, CallLimits options)
        {
            Seconds.Add(options.Timeout!.Value.Seconds);
            return Seconds.Count > 2
                ? new(new GetResponse())
                : throw new CallException(StatusCode.DeadlineExceeded, "Too slow.");
        }
    }

    private sealed class Refusals(int count, ReplicationError error, TimeProvider time)
        : IRemoteMethod<GetRequest, GetResponse>
    {
        public RemoteMethod Descriptor => KeyValueMethods.Get;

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
