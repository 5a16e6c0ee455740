using System.Buffers;
using System.Net;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace Replication.Embedded.Machines;

/// <summary>A <see cref="Total"/> on dotNext, with its TCP transport and write-ahead log.</summary>
internal sealed class DotNextNode(RaftCluster cluster) : IRaftNode
{
    public bool IsLeader => !cluster.LeadershipToken.IsCancellationRequested;

    public static async Task<IRaftNode> StartAsync(string folder, int[] ports, int index, Total total)
    {
        RaftCluster.TcpConfiguration settings = new(new IPEndPoint(IPAddress.Loopback, ports[index]))
        {
            ConfigurationStorage = null,
            ColdStart = false,
            LowerElectionTimeout = IRaftNode.ElectionMilliseconds,
            UpperElectionTimeout = 2 * IRaftNode.ElectionMilliseconds,
            HeartbeatThreshold = 0.1,
        };
        var members = ((InMemoryClusterConfigurationStorage<EndPoint>)settings.ConfigurationStorage!)
            .CreateInitialConfigurationBuilder();
        Array.ForEach(ports, port => members.Add(new IPEndPoint(IPAddress.Loopback, port)));
        members.Build();
        Machine machine = new(new DirectoryInfo(Path.Combine(folder, "snapshots")), total);
        await machine.RestoreAsync();
        WriteAheadLog.Options log = new()
        {
            Location = Path.Combine(folder, "log"),
            ConcurrencyLevel = NodeCommand.InFlight,

            // The default is a file for each memory page.
            ChunkSize = 4 << 20,
            MemoryManagement = WriteAheadLog.MemoryManagementStrategy.PrivateMemory,
        };
        RaftCluster cluster = new(settings) { AuditTrail = new WriteAheadLog(log, machine) };
        await cluster.StartAsync();
        return new DotNextNode(cluster);
    }

    public ValueTask ProposeAsync(ReadOnlyMemory<byte> command) => cluster.ReplicateAsync(command);

    private sealed class Machine(DirectoryInfo folder, Total total) : SimpleStateMachine(folder)
    {
        // As much log as between two of Replication's checkpoints.
        private const int EntriesPerSnapshot = (64 << 20) / NodeCommand.CommandBytes;

        protected override ValueTask<bool> ApplyAsync(LogEntry entry, CancellationToken token)
        {
            if (!entry.IsConfiguration && entry.TryGetPayload(out ReadOnlySequence<byte> command) && !command.IsEmpty)
            {
                total.Apply(command.IsSingleSegment ? command.FirstSpan : command.ToArray());
            }

            bool takesSnapshot = entry.Index % EntriesPerSnapshot == 0;
            return new(takesSnapshot);
        }

        protected override ValueTask PersistAsync(IAsyncBinaryWriter writer, CancellationToken token) =>
            writer.WriteAsync(total.Save(), null, token);

        protected override async ValueTask RestoreAsync(FileInfo snapshotFile, CancellationToken token) =>
            total.Restore(await File.ReadAllBytesAsync(snapshotFile.FullName, token));
    }
}
