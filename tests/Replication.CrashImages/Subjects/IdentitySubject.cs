using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>The identity and peers files of a data directory: initialize (I), start (S), meet the next peer (P),
/// recover from the loss of a majority (R).</summary>
internal sealed class IdentitySubject : ISubject
{
    public string Name => "identity";

    public string Operations => "ISPR";

    // Nothing; a directory; one that knows a peer; one that was recovered.
    public IReadOnlyList<string> Starts => ["", "I", "IP", "IR"];

    public string Sequel => "ISP";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenIdentity(disk);

    private sealed class OpenIdentity : IOpenSubject
    {
        private const int Peers = 4;
        private static readonly Guid Cluster = new(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11);
        private static readonly NodeId Node = new(1);

        private readonly SimulatedDisk _disk;
        private readonly List<string> _states = [];
        private DataDirectory? _directory;
        private int _acknowledged;

        public OpenIdentity(SimulatedDisk disk)
        {
            _disk = disk;
            if (disk.List(string.Empty).Contains(IdentityFile.Name))
            {
                _directory = DataDirectory.Open(disk, Cluster, Node);
            }

            Content = [_directory is null ? "none"
                : Text(Known, _directory.Boots.Count, _directory.Incarnation, _directory.Founders.Count)];
            _states.Add(Content[0]);
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        private int Known => Enumerable.Range(2, Peers).Count(peer => _directory?.Known(new NodeId(peer))
            is { } known && known == new KnownPeer(DirectoryOf(peer), new Boot(peer, peer)));

        public void Do(char operation)
        {
            if (operation == 'I' && _directory is null)
            {
                _states.Add(Text(0, 0, 1, Peers + 1));
                ClusterMember[] members = [.. Enumerable.Range(1, Peers + 1).Select(
                    id => new ClusterMember(new NodeId(id), new Uri($"https://node-{id}:5000"), id))];
                DataDirectory.Initialize(_disk, Cluster, Node, members, DirectoryOf(1));
                _directory = DataDirectory.Open(_disk, Cluster, Node);
            }
            else if (operation == 'S' && _directory is not null)
            {
                int starts = _directory.Boots.Count + 1;
                _states.Add(Text(Known, starts, _directory.Incarnation, _directory.Founders.Count));
                _directory.Begin(new Boot(starts, starts));
            }
            else if (operation == 'P' && _directory is not null && Known < Peers)
            {
                _states.Add(Text(Known + 1, _directory.Boots.Count, _directory.Incarnation, _directory.Founders.Count));
                int peer = Known + 2;
                if (!_directory.TryAcceptPeer(new NodeId(peer), DirectoryOf(peer), new BootHistory(peer, [peer])))
                {
                    throw new InvalidOperationException($"Peer {peer} was refused at its first sight.");
                }
            }
            else if (operation == 'R' && _directory is not null)
            {
                _states.Add(Text(Known, _directory.Boots.Count, _directory.Incarnation + 1, founders: 1));
                _directory.Recover();
            }

            _acknowledged = _states.Count - 1;
        }

        public void Dispose() => _directory?.Dispose();

        private static Guid DirectoryOf(int node) => new(node, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1);

        private static string Text(int known, int starts, int incarnation, int founders) =>
            $"{Node} of {Cluster} knows {known}, {starts} starts, incarnation {incarnation}, {founders} founders";
    }
}
