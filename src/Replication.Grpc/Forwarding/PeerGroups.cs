using Grpc.Core;
using Replication.Backup.Creating;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Grpc.Security;
using Replication.Grpc.Surveys;
using Replication.Grpc.Wire;
using Replication.Invoking.Routing;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Forwarding;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>The placed groups as this node knows them, and its client for their replicas. That client dials peer
/// addresses with the node's certificate. Thread-safe.</summary>
internal sealed class PeerGroups(
    NodeId self, GrpcTransportOptions options, TlsSettings tls, NodeReporter reporter, NodeAddresses addresses,
    TimeProvider time) : IPeerDirectory, IGroupAccess, IDisposable
{
    private readonly Lock _lock = new();
    private ReplicationClient? _client;
    private bool _isDisposed;

    public NodeId Self => self;

    public Guid ClusterId => reporter.ClusterId;

    public bool UsesTls => options.UsesTls;

    /// <summary>Gets the host's router; null while the node starts.</summary>
    public GroupRouter? Router => reporter.Host?.Router;

    public RouteTable Routes => Client.Routes;

    public IBackupSource Backups => Client.BackupSource;

    private ReplicationClient Client => _client ?? Connect();

    public IKeyValueStore Store(string group) => Client.KeyValueStore(group);

    public IReplicatedLog Log(string group) => Client.ReplicatedLog(group);

    public GroupLinks Links(string group) => Client.Links(group);

    public bool HoldsData(NodeId node) => Router?.View.Nodes.Find(node) is { HoldsData: true };

    public GroupRoute? Locate(string group)
    {
        if (Router is not { } router || !router.IsPlaced(group))
        {
            return null;
        }

        // A replica knows its members sooner than the catalog does.
        Raft.RaftStatus? own = reporter.Host!.FindGroup(group)?.Client.Status.Raft;
        IEnumerable<NodeId> nodes = own is { } status && router.Serves(group)
            ? status.Membership.Members.Select(member => member.Id).Union([status.Leader])
            : (router.View.FindGroup(group)?.Members ?? []).Select(member => member.Id);
        return new GroupRoute
        {
            Group = group,
            Replicas = { nodes.Select(addresses.Find).OfType<NodeHint>() },
            LeaderId = own?.Leader.Value ?? 0,
        };
    }

    public Uri? AddressOf(int node) => reporter.Members
        .Where(each => each.NodeId.Value == node && GrpcTransportOptionsValidation.RefusalOf(options, each) is null)
        .Select(each => GrpcTransportOptionsValidation.AddressOf(options, each)).FirstOrDefault();

    public async Task<Stream> SecureAsync(Stream connection, Uri address, CancellationToken token)
    {
        NodeId peer = reporter.Members.Select(each => each.NodeId).LastOrDefault(id => AddressOf(id.Value) == address);
        return await HandshakeStream
            .AuthenticateAsync(connection, tls.ToNode(address.Host, new(ClusterId, peer)), token).ConfigureAwait(false);
    }

    /// <summary>Rejects a call that another node may be able to serve.</summary>
    public RpcException Moved(string group, string problem, NodeHint? instead = null) => ErrorDetails.ToException(
        new ReplicationError
        {
            Group = group,
            NodeId = self.Value,
            Reason = RejectReason.NotLeader,
            Outcome = WriteOutcome.Rejected,
            Leader = instead,
            Moved = true,
        },
        $"Node {self} {problem}." + (instead is null ? "" : $" Call node {instead.NodeId} at {instead.Address}."));

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
        }

        _client?.Dispose();
    }

    private ReplicationClient Connect()
    {
        // AddressOf has applied the node's own rule for plain text.
        ReplicationClientOptions settings = new()
        {
            AllowPlaintextBeyondLoopback = true,
            ConnectTimeout = options.ConnectTimeout,
            CallTimeout = Router!.CallTimeout,
        };
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _client ??= new(settings, loggers: null, time, HostResolver.Default, this);
        }
    }
}
