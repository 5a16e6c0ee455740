using System.Runtime.InteropServices;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Groups.Scheduling;

/// <summary>What the groups of an executor send within a turn: it leaves together, so that many groups cost each peer
/// one write and not one each.</summary>
/// <param name="transport">The network.</param>
internal sealed class TurnMessages(ITransport transport)
{
    private readonly List<Bundle> _bundles = [];
    private readonly bool _isBorrowed = transport is IBorrowingTransport;

    /// <summary>Adds a message; it leaves with <see cref="Leave"/>, behind the others to the same node.</summary>
    /// <param name="receiver">The receiver.</param>
    /// <param name="message">The message; not changed afterwards.</param>
    public void Send(NodeId receiver, PeerMessage message)
    {
        message.Retain();

        // A handful of peers: looking through them is faster than hashing.
        foreach (Bundle bundle in _bundles)
        {
            if (bundle.Receiver == receiver)
            {
                bundle.Messages.Add(message);
                return;
            }
        }

        _bundles.Add(new Bundle(receiver, [message]));
    }

    /// <summary>Hands everything to the transport.</summary>
    public void Leave()
    {
        foreach (Bundle bundle in _bundles)
        {
            if (bundle.Messages.Count > 0)
            {
                transport.Send(bundle.Receiver, CollectionsMarshal.AsSpan(bundle.Messages));
                if (_isBorrowed)
                {
                    bundle.Messages.ForEach(static message => message.Release());
                }

                bundle.Messages.Clear();
            }
        }
    }

    private readonly record struct Bundle(NodeId Receiver, List<PeerMessage> Messages);
}
