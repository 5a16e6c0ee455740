using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Testing.Conformance;

namespace Replication.Testing.Tests.Conformance;

/// <summary>What is wrong with a network.</summary>
internal enum Plant
{
    WrongSender,
    CutsLarge,
    Broadcasts,
    Throws,
    DeliversOnSender,
    SilentBreaks,
    StaysAway,
    KeepsItsMembers,
    AnswersMembersOnly,
    ForgetsTheRest,
    DisposesOnce,
}

/// <summary>The network in memory with one thing wrong.</summary>
internal sealed class PlantedNetwork(Plant plant, int count)
{
    private readonly InMemoryNetwork _network = new();
    private readonly ConcurrentDictionary<NodeId, ITransportHandler> _handlers = new();

    public TransportNetwork Whole => new(MembersOf(count), (node, known) =>
    {
        Planted transport = new(this, node);
        transport.SetMembers(known);
        return transport;
    });

    public static ClusterMember[] MembersOf(int count) => [.. Enumerable.Range(1, count).Select(
        number => new ClusterMember(new NodeId(number), new Uri($"http://node-{number}:1")))];

    private sealed class Planted(PlantedNetwork owner, NodeId node) : ITransport, ITransportHandler
    {
        private readonly ITransport _inner = owner._network.CreateTransport(node);
        private (NodeId Receiver, PeerMessage Message)? _held;
        private IReadOnlyList<ClusterMember> _members = [];
        private ITransportHandler? _handler;
        private bool _isDisposed;

        private Plant Plant { get; } = owner.Wrong;

        public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken)
        {
            _handler = handler;
            return owner._handlers.TryAdd(node, handler) || Plant != Plant.StaysAway
                ? _inner.StartAsync(this, cancellationToken) : ValueTask.CompletedTask;
        }

        public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

        public void SetMembers(IReadOnlyList<ClusterMember> members)
        {
            (_members, _held) = (members, null);
            if (_handler is null || Plant != Plant.KeepsItsMembers)
            {
                _inner.SetMembers(members);
            }
        }

        public void Send(NodeId receiver, PeerMessage message)
        {
            switch (Plant)
            {
                case Plant.Throws when !owner._handlers.ContainsKey(receiver):
                    throw new InvalidOperationException("planted");
                case Plant.Broadcasts:
                    foreach (ClusterMember member in _members.Where(member => member.NodeId != node))
                    {
                        _inner.Send(member.NodeId, message);
                    }

                    break;
                case Plant.CutsLarge when message is ForwardedProposal { Command.Length: > 65_536 } large:
                    _inner.Send(receiver, new ForwardedProposal(
                        large.Group, large.RequestId, large.Term, large.Command[..65_536]));
                    break;
                case Plant.DeliversOnSender:
                    owner._handlers[receiver].Received(node, message);
                    break;
                case Plant.AnswersMembersOnly when _members.All(member => member.NodeId != receiver):
                    break;
                case Plant.ForgetsTheRest:
                    if (_held is { } held)
                    {
                        _inner.Send(held.Receiver, held.Message);
                    }

                    _held = (receiver, message);
                    break;
                default:
                    _inner.Send(receiver, message);
                    break;
            }
        }

        public void Received(NodeId from, PeerMessage message) =>
            _handler!.Received(Plant == Plant.WrongSender ? new NodeId(from.Value + 1) : from, message);

        public void Disconnected(NodeId peer)
        {
            if (Plant != Plant.SilentBreaks)
            {
                _handler!.Disconnected(peer);
            }
        }

        public ValueTask DisposeAsync()
        {
            ObjectDisposedException.ThrowIf(_isDisposed && Plant == Plant.DisposesOnce, this);
            _isDisposed = true;
            return _inner.DisposeAsync();
        }
    }

    private Plant Wrong => plant;
}
