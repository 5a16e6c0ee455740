using Replication.Grpc.Peers;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Grpc.Founding;

/// <summary>Refuses peers while a node waits for its bootstrap, and remembers a member of the same cluster among them.
/// That finds members which joined later and are not in this node's configuration.</summary>
internal sealed class ExistingClusterDetector(NodeIdentity own, TimeSpan reconnectDelay, TimeProvider time)
    : IPeerJudge
{
    private long _began = time.GetTimestamp();
    private volatile int _member;

    // No peer ever receives this.
    public PeerHello Hello { get; private set; } = new(0, 0, own, new("", UriKind.Relative), "", 0, BootHistory.None);

    public Uri Address
    {
        set => Hello = Hello with { Address = value };
    }

    /// <summary>Notes that members can dial this node from now on.</summary>
    public void Listening() => Volatile.Write(ref _began, time.GetTimestamp());

    /// <summary>Gives running members the time to dial this node, and returns one that did; none otherwise.</summary>
    public async Task<NodeId> FindMemberAsync(CancellationToken cancellationToken)
    {
        TimeSpan left = (2 * reconnectDelay) - time.GetElapsedTime(Volatile.Read(ref _began));
        if (left > TimeSpan.Zero)
        {
            await Task.Delay(left, time, cancellationToken).ConfigureAwait(false);
        }

        return new NodeId(_member);
    }

    public Task<(string? Refusal, int Version)> JudgeAsync(
        PeerHello hello, NodeId expected, NodeId authenticated, CancellationToken cancellationToken)
    {
        // A joining node has incarnation 0 until it has met a member.
        if (hello.Identity.ClusterId == own.ClusterId && hello.Incarnation > 0)
        {
            _member = hello.Identity.NodeId.Value;
        }

        return Task.FromResult<(string?, int)>(
            ("the node has no data and is waiting for 'replication bootstrap' or 'replication node replace'", 0));
    }
}
