using System.Globalization;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Catalog;

/// <summary>Runs the founding and the reconciling with lost, repeated and reordered messages, and with power losses at
/// any disk write. CATALOG_SEEDS sets the number of seeds.</summary>
public sealed class CatalogModelTests
{
    [Fact]
    public void One_catalog_is_founded_and_nothing_is_written_while_a_member_is_too_old() =>
        ForEachSeed(random => new Founding(random).Run());

    [Fact]
    public void Nodes_reach_the_catalog_and_delete_only_what_has_a_removal_record() =>
        ForEachSeed(random => new Reconciling(random).Run());

    private static void ForEachSeed(Action<Random> run)
    {
        int seeds =
            int.Parse(Environment.GetEnvironmentVariable("CATALOG_SEEDS") ?? "30", CultureInfo.InvariantCulture);
        for (int seed = 1; seed <= seeds; seed++)
        {
            Exception? error = Record.Exception(() => run(new Random(seed)));
            Assert.True(error is null, $"Seed {seed}: {error}");
        }
    }

    private static T Pick<T>(Random random, IReadOnlyList<T> items) => items[random.Next(items.Count)];

    // Leaves some messages in the list, so that they arrive again.
    private static T Deliver<T>(Random random, List<T> messages)
    {
        int at = random.Next(messages.Count);
        T message = messages[at];
        if (random.Next(6) > 0)
        {
            messages.RemoveAt(at);
        }

        return message;
    }

    private sealed class Node
    {
        private InMemoryFileSystem _disk = new();
        private int _writesLeft = int.MaxValue;

        public Node(int id)
        {
            Id = new(id);
            DataDirectory.Initialize(_disk, TestCluster.ClusterId, Id, [TestCluster.Member(id)], Guid.NewGuid());
            Restart();
        }

        public NodeId Id { get; }

        public InterceptingFileSystem Files { get; private set; } = null!;

        public HostCatalog Records { get; private set; } = null!;

        public CatalogVote Vote { get; set; } = CatalogVote.None;

        public FoundingRound? Round { get; set; }

        public CatalogState State { get; set; } = CatalogState.Empty;

        public NodeId[] Known { get; set; } = [];

        public bool IsOld { get; set; }

        public void LosePowerAfter(int writes) => _writesLeft = writes;

        public void Restart()
        {
            (_disk, _writesLeft) = (_disk.CrashClone(), int.MaxValue);
            Files = new InterceptingFileSystem(_disk, _ =>
            {
                if (_writesLeft-- <= 0)
                {
                    throw new OperationCanceledException("The power is lost.");
                }
            });
            using DataDirectory directory = DataDirectory.Open(Files, TestCluster.ClusterId, Id);
            Records = new(directory);
            (Vote, Round, State) = (Records.Vote, null, CatalogState.Empty);
        }

        public void Do(Action step)
        {
            try
            {
                step();
            }
            catch (OperationCanceledException)
            {
                Restart();
            }
        }
    }

    private sealed class Founding(Random random)
    {
        private readonly Node[] _nodes = [.. Enumerable.Range(1, random.Next(2, 6)).Select(id => new Node(id))];
        private readonly List<(Node From, Node To, byte[] Packet)> _network = [];
        private readonly HashSet<GroupRecord> _decided = [];
        private int _rounds;
        private bool _hasFaults = true;

        public void Run()
        {
            // The last node is new. The first knows it, and others may not.
            NodeId[] all = [.. _nodes.Select(node => node.Id)];
            foreach (Node node in _nodes)
            {
                node.Known = node != _nodes[0] && node != _nodes[^1] && random.Next(2) == 0 ? all[..^1] : all;
            }

            Node old = Pick(random, _nodes);
            old.IsOld = true;
            Steps(150);
            Assert.All(_nodes, node => Assert.DoesNotContain(CatalogVote.FileName, node.Files.List("")));
            old.IsOld = false;
            Steps(600);

            _hasFaults = false;
            _network.Clear();
            Array.ForEach(_nodes, node => node.Restart());
            foreach (Node node in _nodes)
            {
                node.Known = all;
                Begin(node);
                for (int i = 0; i < 4; i++)
                {
                    Send(node);
                    while (_network.Count > 0)
                    {
                        Receive();
                    }
                }
            }

            GroupRecord catalog = Assert.Single(_decided);
            Assert.All(_nodes, node => Assert.Equal(catalog, node.Records.Replicated));
        }

        private void Steps(int count)
        {
            for (int i = 0; i < count; i++)
            {
                Node node = Pick(random, _nodes);
                Action step = random.Next(100) switch
                {
                    0 => node.Restart,
                    1 => () => node.LosePowerAfter(random.Next(8)),
                    < 6 => () => Begin(node),
                    < 24 => () => Send(node),
                    _ when _network.Count == 0 => () => Send(node),
                    < 28 => () => Deliver(random, _network),
                    _ => Receive,
                };
                step();
            }
        }

        private void Begin(Node node) => node.Round = node.IsOld || node.Records.Replicated is not null ? null : new(
            ++_rounds, node.Id, node.Known,
            GroupRecord.OfCatalog(new(_rounds), new Membership(node.Known.Select(id => new RaftMember(id)))));

        private void Send(Node node)
        {
            if (node.Round is { Decided: null, IsPreempted: false } round)
            {
                round.Propose();
                byte[] packet = CatalogCodec.WritePacket(round.Request);
                _network.AddRange(round.Missing.Select(peer => (node, _nodes[peer.Value - 1], packet)));
            }
        }

        private void Receive()
        {
            (Node from, Node node, byte[] bytes) = Deliver(random, _network);
            CatalogPacket packet = CatalogCodec.ReadPacket(bytes);
            if (packet is FoundingRequest request && !node.IsOld)
            {
                node.Do(() => Vote(from, node, request));
            }
            else if (packet is FoundingReply reply && node.Round is { Decided: null } round)
            {
                round.Receive(from.Id, reply);
                if (round.Decided is { } catalog)
                {
                    _decided.Add(catalog);
                    Assert.Single(_decided);

                    // A proposer that stops here leaves the decision only in the votes.
                    node.Do(_hasFaults && random.Next(4) > 0 ? node.Restart : () => node.Records.Write(catalog));
                }
            }
        }

        private void Vote(Node from, Node node, FoundingRequest request)
        {
            if (node.Records.Replicated is null && request.ApplyTo(node.Vote) is var vote && vote != node.Vote)
            {
                vote.Write(node.Files, incarnation: 1);
                node.Vote = vote;
            }

            FoundingReply reply =
                new(request.Round, node.Vote, node.Records.Replicated, [.. node.Known.Select(id => (long)id.Value)]);
            _network.Add((node, from, CatalogCodec.WritePacket(reply)));
        }
    }

    private sealed class Reconciling(Random random)
    {
        private static readonly string[] Names = ["a", "b", "c", "own"];
        private static readonly GroupRecord Own = new(GroupId.FromName("own"), "own", GroupKind.KeyValueStore);

        private readonly Node[] _nodes = [new(1), new(2), new(3)];
        private readonly CatalogMachine _machine = new();
        private readonly List<CatalogChange> _proposals = [];
        private readonly HashSet<(NodeId, GroupId)> _hosted = [];

        // The expected catalog.
        private readonly Dictionary<string, GroupId> _live = [];
        private readonly HashSet<GroupId> _deleted = [];
        private int _ids;

        public void Run()
        {
            // Node 1 has a group that the catalog never lists, and node 3 may be down until the end.
            _nodes[0].Records.Write(Own);
            Node[] running = _nodes[..random.Next(2, 4)];
            for (int i = 0; i < 300; i++)
            {
                Node node = Pick(random, running);
                Action step = random.Next(20) switch
                {
                    0 => node.Restart,
                    1 => () => node.LosePowerAfter(random.Next(8)),
                    < 5 => () => Propose(node),
                    < 9 when _proposals.Count > 0 => Commit,
                    < 15 => () => Learn(node, random.Next(2) == 0 ? _machine.State : Pick(random, running).State),
                    _ => () => node.Do(() => Reconcile(node)),
                };
                step();
            }

            foreach (Node node in _nodes)
            {
                node.Restart();
                node.State = node.State.WithPage(0, _machine.State.Changes);
                Reconcile(node);
                Dictionary<string, GroupId> expected = new(_live);
                if (node == _nodes[0])
                {
                    expected[Own.Name] = Own.Id;
                }

                Assert.Equal(expected, node.Records.Groups.ToDictionary(group => group.Name, group => group.Id));
            }
        }

        private void Propose(Node node)
        {
            string name = Pick(random, Names);
            GroupRecord group = node.State.Groups.TryGetValue(name, out CatalogChange? listed)
                ? new(listed.Group.Id, name, null)
                : new(new(++_ids), name, GroupKind.KeyValueStore) { IsFromCatalog = true };
            _proposals.Add(new(group, 1));
        }

        private void Commit()
        {
            CatalogChange change = Deliver(random, _proposals);
            (string name, GroupId id) = (change.Group.Name, change.Group.Id);
            bool isAccepted = change.Group.IsRemoved
                ? _live.GetValueOrDefault(name) == id && _live.Remove(name) && _deleted.Add(id)
                : !_deleted.Contains(id) && _live.TryAdd(name, id);
            Assert.Equal(isAccepted ? CatalogVerdict.Accepted : CatalogVerdict.Obsolete, _machine.Execute(change));
        }

        // The page may repeat known changes, or leave a gap.
        private void Learn(Node node, CatalogState source)
        {
            int from = Math.Max(0, node.State.Changes.Count + random.Next(-2, 2));
            byte[] page = CatalogCodec.WriteChanges([.. source.Changes.Skip(from).Take(random.Next(12))]);
            node.State = node.State.WithPage(from, CatalogCodec.ReadChanges(page));
            Assert.Equal(_machine.State.Changes.Take(node.State.Changes.Count), node.State.Changes);
        }

        private void Reconcile(Node node)
        {
            CatalogPlan plan = CatalogPlan.Of(node.State, node.Records.Groups, node.Records.IsRemoved, incarnation: 1);
            Assert.All(plan.Conflicts, name => Assert.Equal((Own.Name, 1), (name, node.Id.Value)));
            foreach (GroupRecord group in plan.Remove)
            {
                Assert.Contains(group.Id, _deleted);
                node.Records.Write(new(group.Id, group.Name, null));
            }

            foreach (GroupRecord group in plan.Create)
            {
                Assert.True(node.Records.Find(group.Name) is null or { IsRemoved: true });
                node.Records.Write(group);
                Assert.True(_hosted.Add((node.Id, group.Id)), "The node created a group twice, and forgot its votes.");
            }
        }
    }
}
