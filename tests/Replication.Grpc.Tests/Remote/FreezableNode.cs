using System.Net;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Api;
using static Grpc.Health.V1.Health;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.Grpc.Tests.Remote;

/// <summary>The key-value service behind a TCP relay. Frozen, it accepts connections and drops all bytes.</summary>
internal sealed class FreezableNode : IAsyncDisposable
{
    private readonly NodeAddresses _members = new();
    private readonly GrpcListener _server;
    private TcpRelay _relay = null!;
    private int _checks;

    private FreezableNode(int id)
    {
        Host = new MemoryHost(id, leader: id);
        ApiErrors errors = new(Host.NodeId, _members);
        KeyValueApi api = new(Host.NodeId, _members, errors) { Host = Host };
        ServiceTable services = new ServiceTable()
            .Add(new KeyValueService(api, TimeProvider.System, NullLogger.Instance))
            .Add(new ScriptedHealth(this));
        _server = new(new IPEndPoint(IPAddress.Loopback, 0), services, tls: null, NullLoggerFactory.Instance,
            stopGrace: TimeSpan.Zero);
    }

    public MemoryHost Host { get; }

    public Uri Address => _relay.Address;

    public bool IsFrozen { get => _relay.IsFrozen; set => _relay.IsFrozen = value; }

    /// <summary>Gets or sets the readiness; null for a release that does not know the service name.</summary>
    public bool? IsReady { get; set; } = true;

    public int Checks => _checks;

    public static async Task<FreezableNode> StartAsync(int id, IPEndPoint? address = null)
    {
        FreezableNode node = new(id);
        await node._server.StartAsync(CancellationToken.None);
        node._relay = new TcpRelay(node._server.Address.Port, address);
        return node;
    }

    public void SetMembers(params FreezableNode[] nodes) => _members.Set(nodes.Select(n => (n.Host.NodeId, n.Address)));

    public async ValueTask DisposeAsync()
    {
        await _relay.DisposeAsync();
        await _server.DisposeAsync();
    }

    private HealthCheckResponse Check(string service)
    {
        Interlocked.Increment(ref _checks);
        return service == "readiness" && IsReady is { } isReady
            ? new() { Status = isReady ? ServingStatus.Serving : ServingStatus.NotServing }
            : throw new RpcException(new Status(StatusCode.NotFound, "Unknown service."));
    }

    private sealed class ScriptedHealth(FreezableNode node) : HealthBase
    {
        public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context) =>
            Task.FromResult(node.Check(request.Service));
    }
}
