using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Snapshots;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation.Placing;

/// <summary>A node's replica of the production catalog, with its snapshot files on the node's disk.</summary>
internal sealed class SimulatedCatalog : SubjectReplica
{
    private readonly ReplicatedStateMachine<CatalogMachine> _replicated;
    private readonly SimulatedCluster _cluster;

    public SimulatedCatalog(GroupReplica replica, IFileSystem files)
    {
        _cluster = replica.Process.Node.Cluster;
        Machine = new SnapshotFileCheckpoints(Catalog, files, replica.Of.Directory);
        _replicated = new(new SimulatedGroupClient(replica), Catalog, TimeSpan.FromMinutes(10));
    }

    public CatalogMachine Catalog { get; } = new();

    public override ICheckpointedStateMachine Machine { get; }

    /// <summary>Proposes a command. Only the catalog's state tells whether it took effect.</summary>
    public void Propose(byte[] command) => _ = ProposeAsync(command);

    public override ulong StateDigest()
    {
        using MemoryStream bytes = new();
        using IStateMachineSnapshot snapshot = Catalog.CaptureSnapshot();
        snapshot.WriteTo(bytes);
        return StateHash.Of(bytes.ToArray());
    }

    public override ValueTask<ClientSession> OpenSessionAsync() => _replicated.OpenSessionAsync();

    public override async ValueTask WriteAnythingAsync() => await OpenSessionAsync().ConfigureAwait(false);

    public override ValueTask<ClientAnswer> ExecuteAsync(ClientCall call, int attempt) =>
        throw new NotSupportedException("Clients do not call the catalog.");

    private async Task ProposeAsync(byte[] command)
    {
        try
        {
            await _replicated.TryProposeAsync(command).ConfigureAwait(false);
        }
        catch (ReplicationException)
        {
            // The node has stopped.
        }
        catch (Exception error)
        {
            _cluster.Violate("unexpected-error", $"a catalog command: {error}", error);
        }
    }
}
