using Replication.Raft.Progress;

namespace Replication.Raft.Roles;

/// <summary>What a leader sends to each follower, and when it tries again (thesis §3.5, §10.2.2 pipelining).</summary>
internal sealed class Replicator(RaftState state)
{
    /// <summary>Sends to every follower what its window allows.</summary>
    public void SendToAll()
    {
        foreach (PeerProgress peer in state.Peers.All)
        {
            Send(peer);
        }
    }

    /// <summary>Sends to witnesses what others have by now.</summary>
    public void SendToWitnesses()
    {
        if (!state.Peers.HasWitness)
        {
            return;
        }

        foreach (PeerProgress peer in state.Peers.All)
        {
            if (peer.IsWitness)
            {
                Send(peer);
            }
        }
    }

    /// <summary>Sends what may go to a follower.</summary>
    /// <param name="peer">The follower.</param>
    public void Send(PeerProgress peer)
    {
        LogIndex end = EndFor(peer);
        if (peer.Mode == ProgressMode.Replicate && peer.NextIndex <= state.Log.Base.Index)
        {
            // What is next is compacted by now: it may have more than it acknowledged, or else it needs a snapshot.
            peer.Probe(state.Log.Base.Index.Next());
        }

        if (peer.Mode != ProgressMode.Replicate)
        {
            SendProbe(peer, end);
            return;
        }

        peer.IsEndUnknown = false;
        while (peer.NextIndex <= end && !peer.Inflight.IsFull && !peer.IsEndUnknown && !IsPaced(peer))
        {
            if (!TrySendWindow(peer, end))
            {
                return;
            }
        }
    }

    /// <summary>Tries again what got lost: the follower lives, but nothing has moved for two heartbeats.</summary>
    /// <param name="peer">The follower.</param>
    public void Retry(PeerProgress peer)
    {
        bool isStuck = state.Now >= peer.MovedAt + (2 * state.Config.HeartbeatInterval);
        if (peer.Mode == ProgressMode.Probe && peer.IsProbeUnanswered && isStuck)
        {
            peer.ProbeAgain();
        }
        else if (peer.Mode == ProgressMode.Replicate && !peer.Inflight.IsEmpty && isStuck
            && peer.NextIndex > state.Log.Base.Index)
        {
            // An empty message behind the window: if something before it got lost, the follower refuses it.
            peer.MovedAt = state.Now;
            Append(peer, peer.NextIndex + -1, mayShorten: false);
        }

        Send(peer);
    }

    /// <summary>Moves back to where the logs may match.</summary>
    /// <param name="reply">A refusal.</param>
    /// <param name="peer">Whose.</param>
    public void BackOff(AppendEntriesReply reply, PeerProgress peer)
    {
        if (state.IsJoining(peer) && reply.Hint.Index < peer.MatchIndex)
        {
            // It has discarded what it acknowledged. If the refusal is only late, this costs one more probe.
            peer.Reset(state.Log.LastIndex.Next(), state.Now);
            return;
        }

        // Entries of the follower above the hint are of terms that can't match; those of the leader with a later term
        // than the hint's can't either (thesis §3.5).
        LogId guess = state.Log.LastAtMost(reply.Hint.Index, reply.Hint.Term);
        bool isProbe = peer.Mode == ProgressMode.Probe;
        if (peer.TryBackOff(reply.RejectedIndex, guess.Index.Next()))
        {
            peer.MovedAt = state.Now;
            if (isProbe && reply.RejectedIndex <= state.Log.Base.Index)
            {
                // A refusal from the window says less: what came before may only have been overtaken.
                BringToBase(peer);
            }
        }
    }

    // With one message in flight, a joining replica sets the rate of its copy by delaying its acknowledgements.
    private bool IsPaced(PeerProgress peer) => state.IsJoining(peer) && !peer.IsLeaving && !peer.Inflight.IsEmpty;

    // It lacks what is compacted here (thesis §5.1).
    private void BringToBase(PeerProgress peer)
    {
        if (peer.IsWitness)
        {
            peer.Probe(state.Log.Base.Index.Next());
            Append(peer, state.Log.Base.Index, mayShorten: false, state.Log.Memberships.At(state.Log.Base.Index));
            peer.ProbeSent(state.Now);
            return;
        }

        peer.AwaitSnapshot();
        if (!peer.IsLeaving)
        {
            state.Outbox.Output.SnapshotsWanted.Add(peer.Id);
        }
    }

    private LogIndex EndFor(PeerProgress peer) => peer.IsWitness
        ? state.Peers.WitnessLimit(state.Ledger.DurableIndex, state.Log, state.CommitIndex, state.Now)
        : state.Log.LastIndex;

    private void SendProbe(PeerProgress peer, LogIndex end)
    {
        if (peer.IsProbeUnanswered || peer.Mode == ProgressMode.Snapshot)
        {
            return;
        }

        if (peer.NextIndex <= state.Log.Base.Index)
        {
            // What this follower lacks is compacted here: it can only match at the base or above.
            peer.Probe(state.Log.Base.Index.Next());
        }

        LogIndex last = peer.NextIndex + -1;
        bool mayShorten = false;
        if (!peer.IsProbeEmpty && peer.NextIndex <= end)
        {
            (last, long bytes, mayShorten) =
                Cut(peer.NextIndex, end, state.Config.AppendEntriesMax, state.Config.AppendBytesMax);
            if (bytes > state.SendLimit?.FreeBytes)
            {
                // A probe is outside the window, and all groups probe at once after a reconnection.
                (last, mayShorten) = (peer.NextIndex + -1, false);
            }
        }

        Append(peer, last, mayShorten);
        peer.ProbeSent(state.Now);
    }

    private bool TrySendWindow(PeerProgress peer, LogIndex end)
    {
        long entriesMax = Math.Min(state.Config.AppendEntriesMax, peer.Inflight.EntriesLeft);
        long bytesMax = Math.Min(state.Config.AppendBytesMax, peer.Inflight.BytesLeft);
        (LogIndex last, long bytes, bool mayShorten) = Cut(peer.NextIndex, end, entriesMax, bytesMax);
        if (state.SendLimit is { } limit && !peer.IsWitness && peer.Inflight.Bytes + bytes > limit.FreeBytes)
        {
            if (!peer.IsActive(state.Now) || !limit.TryAdd(peer.Id, bytes))
            {
                return false;
            }
        }

        Append(peer, last, mayShorten);
        peer.EntriesSent(last, bytes, state.Now);
        peer.IsEndUnknown = mayShorten;
        return true;
    }

    // How far a message that begins at an index may go, at most to an end; one entry always fits.
    private (LogIndex Last, long Bytes, bool MayShorten) Cut(
        LogIndex first, LogIndex end, long entriesMax, long bytesMax)
    {
        LogIndex bound = LogIndex.Min(end, first + (entriesMax - 1));
        if (first < state.Log.FirstKnownSize)
        {
            bound = LogIndex.Min(bound, state.Log.FirstKnownSize + -1);
            return (bound, state.SendLimit?.SizeOf(first, bound) ?? bytesMax, MayShorten: true);
        }

        if (first < bound && state.Log.BytesBetween(first + -1, bound) is long all && all <= bytesMax)
        {
            return (bound, all, MayShorten: false);
        }

        long bytes = state.Log.SizeAt(first);
        LogIndex last = first;
        while (last < bound)
        {
            int size = state.Log.SizeAt(last.Next());
            if (bytes + size > bytesMax)
            {
                break;
            }

            bytes += size;
            last = last.Next();
        }

        return (last, bytes, MayShorten: false);
    }

    private void Append(PeerProgress peer, LogIndex last, bool mayShorten, Membership? membershipAtBase = null)
    {
        peer.CommitTold = LogIndex.Max(peer.CommitTold, LogIndex.Min(state.CommitIndex, last));
        state.Outbox.Send(new OutgoingMessage(OutgoingKind.AppendEntries)
        {
            From = state.Self,
            To = peer.Id,
            Term = state.CurrentTerm,
            PrevLogId = state.Log.IdAt(peer.NextIndex + -1),
            LastIndex = last,
            CommitIndex = state.CommitIndex,
            CompactionFloor = state.CompactionFloor,
            MayShorten = mayShorten,
            IsForWitness = peer.IsWitness,
            Base = membershipAtBase,
        });
    }
}
