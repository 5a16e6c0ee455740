using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Merging.Shell;

/// <summary>Merges one peer's changes on the leader. Other nodes only ask for its position, to know their lag.
/// </summary>
/// <remarks>One loop runs the rounds; any thread may read the status.</remarks>
internal sealed class MeshPuller(LinkedReplica replica, LinkContacts contacts, long member)
{
    private const int BatchesPerRound = 8;

    // Each batch costs a log entry.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromMilliseconds(4);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    private BatchSize? _size;
    private volatile Contact? _last;
    private volatile Contact? _awaited;
    private volatile Contact? _reached;
    private long _loggedSkew;
    private int _expectedBytes;
    private long _refusedBytes;

    public long Member => member;

    /// <summary>Gets or sets why the last round failed; null if it did not.</summary>
    public string? Error { get; set; }

    /// <summary>Pulls one batch, or several on a busy link, and returns how long to wait before the next round.
    /// </summary>
    public async Task<TimeSpan> RunRoundAsync(CancellationToken cancellationToken)
    {
        // An idle link asks for little, so that its long polls hold no memory.
        _size = Error is null && _size is not null ? _size : new(2 * replica.BatchBytes);
        int maxBytes = Math.Min(_size.Bytes, Math.Max(_expectedBytes, LinkReservation.FreeBytes));
        Guid? cluster = replica.State.Mesh?.Peers.FirstOrDefault(each => each.Id == member)?.Address.ClusterId;
        using LinkReservation memory = replica.Environment.Receiving.For(cluster);
        using LinkReservation arriving = replica.Environment.Arriving.For(cluster);
        long? pullBytes = (long)BatchesPerRound * maxBytes;
        if (_expectedBytes < _size.Bytes || !memory.TryRenew(pullBytes.Value))
        {
            pullBytes = null;
            await memory.WaitAsync(maxBytes, cancellationToken).ConfigureAwait(false);
        }

        if (_refusedBytes > 0)
        {
            await arriving.WaitAsync(_refusedBytes, cancellationToken).ConfigureAwait(false);
            _refusedBytes = 0;
        }

        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        if (replica.Head is not { Geo.Mesh: { } mesh } head || MergeProgress.Of(head).Find(member) is not { } peer)
        {
            return ProbeInterval;
        }

        if (peer.AlarmSkew > 0 && peer.AlarmSkew != _loggedSkew)
        {
            replica.Environment.Logger.LinkAlarm(replica.Group.Name, Alarm(mesh, peer));
        }

        (_reached, _loggedSkew) = (Reached(peer), peer.AlarmSkew);
        bool merges = replica.IsLeader && !mesh.IsPaused && peer is { AlarmSkew: 0, IsExpired: false };

        // Writes may wait for the first answer, so that pull is not a long poll.
        bool isFirst = _last is null;
        int wanted = merges && !isFirst ? maxBytes : 0;
        MergePull pull = new(mesh.Self.Id, MergeProgress.Of(head).Origin, peer.Cursor, wanted)
        {
            Proof = peer.Proof,
        };
        LinkMessage request = new(LinkCall.Pull, mesh.Name) { Pull = pull, PullBytes = pullBytes };
        try
        {
            var replies = contacts.StreamAsync(AddressIn(mesh), request, Admits, cancellationToken);
            bool isMerging = await ReceiveAsync(replies, head, peer, _size, cancellationToken).ConfigureAwait(false);
            return isMerging || _refusedBytes > 0 || (isFirst && _last is not null) ? BatchDelay : ProbeInterval;
        }
        catch
        {
            replica.Guard.Peers.Failed(member);
            throw;
        }

        // A reply has at least one key, however little was asked for.
        bool Admits(long size)
        {
            _refusedBytes = size <= maxBytes + LinkReservation.FreeBytes || arriving.TryRenew(size) ? 0 : size;
            return _refusedBytes == 0;
        }
    }

    public LinkStatus StatusOf(Mesh mesh, PeerProgress peer)
    {
        Contact? last = _last;
        return new LinkStatus(mesh.Name, AddressIn(mesh))
        {
            PeerRole = last is null ? null : GeoRole.Primary,
            IsPaused = mesh.IsPaused || peer.AlarmSkew > 0 || last?.Batch.IsPaused == true,
            Lag = last?.Batch.End is { } end ? Math.Max(0, end.Sequence - peer.Cursor.In(end.Origin)) : null,
            Rpo = Reached(peer) is { } reached ? replica.Since(reached.SentAt) : null,
            SinceContact = replica.Group.Now - last?.SentAt,
            Error = peer.IsExpired ? MeshChecks.LeftBehind(mesh, member)
                : peer.AlarmSkew > 0 ? Alarm(mesh, peer)
                : Error ?? (last?.Batch.IsPaused == true ? "The peer has paused the link. Resume it there." : null),
        };
    }

    // Merges each batch while the next ones arrive. Returns whether any was merged.
    private async Task<bool> ReceiveAsync(
        IAsyncEnumerable<ReadOnlyMemory<byte>> replies, GroupHead head, PeerProgress peer, BatchSize size,
        CancellationToken cancellationToken)
    {
        (Instant sentAt, int receivedBytes, bool hasMerged) = (replica.Group.Now, 0, false);
        await foreach (ReadOnlyMemory<byte> bytes in replies.ConfigureAwait(false))
        {
            if (LinkMessage.DecodeReply(bytes) is not { Batch: { } batch, Payload: var payload })
            {
                continue;
            }

            if (batch.Member != member)
            {
                throw MeshChecks.NotAMember();
            }

            LinkChecks.RequireSupported(batch.EndProof is not null, AddressIn(head.Geo.Mesh!));
            await RequireIntactAsync(batch, cancellationToken).ConfigureAwait(false);
            MeshChecks.RequireCurrent(head, member, batch.Merged);
            replica.Guard.Peers.Passed(member, sentAt);
            if (!hasMerged)
            {
                size.Grow();
            }

            receivedBytes += payload.Length;
            _expectedBytes = batch.HasMore ? size.Bytes : 4 * receivedBytes;
            _last = new Contact(sentAt, batch);
            _awaited = _awaited?.Batch.End.Origin != batch.End.Origin || _awaited.IsReachedBy(peer) ? _last : _awaited;
            if (batch is { Pull.MaxBytes: > 0, IsPaused: false })
            {
                // A batch has no effect unless all of the previous one was merged.
                if (!await TryMergeAsync(head, peer, batch, payload).ConfigureAwait(false))
                {
                    break;
                }

                hasMerged = true;
                await replica.Group.LeaveStepAsync();
            }
        }

        return hasMerged;
    }

    // The peer may have merged what this node has not applied yet.
    private async ValueTask RequireIntactAsync(MergeBatch batch, CancellationToken cancellationToken)
    {
        if (replica.Head is { Geo.Mesh: not null } head && MergeProgress.HasLost(head, batch.Merged, batch.MergedProof)
            && (await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false)).Mesh is not null)
        {
            MeshChecks.RequireIntact(replica.Head, batch.Merged, batch.MergedProof);
        }
    }

    private async Task<bool> TryMergeAsync(
        GroupHead head, PeerProgress peer, MergeBatch batch, ReadOnlyMemory<byte> payload)
    {
        // The trusted time lacks this node's downtime, so the peer's correct timestamps would raise the alarm.
        if (replica.Group.HasClockJump && ShippedState.Decode(payload) is [_, ..] keys)
        {
            replica.Group.ConfirmTime(new HybridTimestamp(keys.Max(key => key.State.Last.Timestamp)).UnixMilliseconds);
        }

        LinkCommand command = new(LinkStep.Merge, head.Geo.Version) { Batch = batch, Payload = payload };
        return peer.Advance(batch, batch.Through) == peer
            || replica.TookEffect(await replica.ProposeAsync(command).ConfigureAwait(false));
    }

    private string Alarm(Mesh mesh, PeerProgress peer) =>
        $"Link '{mesh.Name}' is paused: {AddressIn(mesh)} sent a timestamp {peer.AlarmSkew / 1000} s in the future. "
        + "Correct the clocks, wait until that time, then resume the link here.";

    private ClusterAddress AddressIn(Mesh mesh) => mesh.Peers.First(peer => peer.Id == member).Address;

    // This node has every write that the peer acknowledged before the returned contact.
    private Contact? Reached(PeerProgress peer) =>
        Array.Find([_last, _awaited, _reached], contact => contact?.IsReachedBy(peer) == true);

    private sealed record Contact(Instant SentAt, MergeBatch Batch)
    {
        public bool IsReachedBy(PeerProgress peer) => peer.Cursor.In(Batch.End.Origin) >= Batch.End.Sequence;
    }
}
