using Replication.Cluster.Recovery;
using Replication.Cluster.Recovery.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using Replication.Transport;

namespace Replication.Tests.Recovery;

/// <summary>Crashes a node when it has completed a stage of its run, which no other node has heard of.</summary>
internal sealed class Interruption(RecoveryStage stage)
{
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<NodeId> _asked = [];
    private volatile bool _isOver;

    /// <summary>Gets the node that runs the recovery.</summary>
    public int Via { get; init; } = 1;

    /// <summary>Gets the number of the recovery.</summary>
    public long Number { get; init; } = 1;

    public FilteredPeers Wrap(ITransport transport) => new(transport) { Drops = Drops };

    public async Task<InMemoryFileSystem> CrashAsync(TestCluster cluster, RecoveryRequest request)
    {
        Task run = cluster.Node(Via).Recovery.RecoverAsync(request, default);
        await _reached.Task.WaitAsync(Wait.Patience);
        InMemoryFileSystem crashed = await cluster.CutPowerAsync(Via);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => run);
        _isOver = true;
        return crashed;
    }

    private bool Drops(NodeId to, PeerMessage message)
    {
        bool drops = !_isOver && message is RecoveryMessage { Packet: var packet }
            && RecoveryCodec.Read(packet) is StageRequest request && request.Stage == stage && request.Number == Number;

        // The request is repeated one interval later.
        if (drops && !_asked.Add(to))
        {
            _reached.TrySetResult();
        }

        return drops;
    }
}
