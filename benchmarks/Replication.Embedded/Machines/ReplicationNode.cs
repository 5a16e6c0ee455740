using System.Buffers;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Embedded.Machines;

/// <summary>A <see cref="Total"/> on this library.</summary>
internal sealed class ReplicationNode(ReplicaHost host) : IRaftNode
{
    private const string Group = "total";
    private readonly ReplicatedStateMachine<Machine> _machine = host.StateMachine<Machine>(Group);

    public bool IsLeader => host.Status(Group).Raft.Role == RaftRole.Leader;

    public static async Task<IRaftNode> StartAsync(string folder, int[] ports, int index, Total total) =>
        new ReplicationNode(await EmbeddedHost.StartAsync(folder, ports, index, definition =>
        {
            definition.StateMachines.Add(Group, new Machine(total));
            definition.Options.ElectionTimeoutMin = TimeSpan.FromMilliseconds(IRaftNode.ElectionMilliseconds);
            definition.Options.ElectionTimeoutMax = 2 * definition.Options.ElectionTimeoutMin;
        }));

    public async ValueTask ProposeAsync(ReadOnlyMemory<byte> command) =>
        (await _machine.TryProposeAsync(command)).EnsureCommitted();

    private sealed class Machine(Total total) : IStateMachine
    {
        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            total.Apply(command);

        public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(total.Save());

        public void RestoreSnapshot(Stream source)
        {
            using MemoryStream bytes = new();
            source.CopyTo(bytes);
            total.Restore(bytes.ToArray());
        }
    }

    private sealed class Snapshot(byte[] bytes) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) => destination.Write(bytes);

        public void Dispose()
        {
        }
    }
}
