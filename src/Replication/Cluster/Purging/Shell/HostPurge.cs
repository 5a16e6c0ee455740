using Replication.Backup;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Standby;
using Replication.Cluster.Standby.Shell;
using Replication.Geo;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Cluster.Purging.Shell;

/// <summary>Serves a round of a purge for the whole cluster: asks every node and the standby. It keeps no state.
/// Thread-safe.</summary>
internal sealed class HostPurge
{
    // A store may have a thousand partitions.
    private const int MaxNotesPerState = 32;

    // A round must end within one attempt of a client.
    private static readonly TimeSpan NodeTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StandbyTime = TimeSpan.FromSeconds(4);

    private readonly CatalogContext _host;
    private readonly HostPlacement _placement;
    private readonly IStandbyNode _node;
    private readonly StandbyAgent _standby;
    private readonly NodePurge _own;

    public HostPurge(
        CatalogContext host, HostRuntime runtime, HostPlacement placement, IStandbyNode node, StandbyAgent standby)
    {
        (_host, _placement, _node, _standby) = (host, placement, node, standby);
        _own = new(host, runtime, placement, standby);
        (standby.PurgeCopyAsync, standby.PurgeNodeAsync) = (RunRoundAsync, _own.ServeAsync);
    }

    /// <summary>Gets or sets what finds the state of this node's backup schedule, if it has one.</summary>
    public Func<BackupScheduleStatus?> Schedule { get; set; } = () => null;

    /// <summary>Serves a round for a caller, or with <see cref="PurgeMessage.Sources"/> for the primary.</summary>
    /// <exception cref="ReplicationException">The name cannot be purged, or no majority responded.</exception>
    public async Task<PurgeMessage> RunRoundAsync(PurgeMessage request, CancellationToken token)
    {
        ClusterView view = await _placement.ReadAsync(token).ConfigureAwait(false);
        if (!view.Catalog.Level.Allows(Feature.Purges))
        {
            throw new CatalogException(
                CatalogError.MembersNotReady,
                $"Cluster {_node.Environment.ClusterId} has not finished its upgrade to release 0.6, which a purge "
                + "needs. It was not changed. Start and upgrade every member, and remove HoldUpgrade.");
        }

        List<PurgeNote> notes = [];
        string[] groups = request.Sources is null ? GroupsOf(request.Store, view.Catalog) : CopiesOf(request, notes);
        await FreeKeptCopiesAsync(request, notes, token).ConfigureAwait(false);
        if (request is { Step: PurgeStep.Survey, Sources: null })
        {
            notes.AddRange(ScheduledBackupsOf(request.Store, isDeleted: groups is []));
        }

        Task<PurgeMessage> standby = AskStandbyAsync(request, token);
        PurgeMessage round = new(request.Store)
        {
            Step = request.Step,
            Targets = request.Targets,
            Sources = request.Sources,
            CatalogChanges = _placement.View.Catalog.Changes.Count,
            Groups = groups,
        };
        PurgeMessage[] replies = await Task.WhenAll(
            view.Nodes.Members.Concat(view.Nodes.Outgoing).Where(member => member.HoldsData)
                .Select(member => member.Id).Distinct().Select(node => AskNodeAsync(node, round, token))
                .Append(standby)).ConfigureAwait(false);
        notes.AddRange(replies.SelectMany(reply => reply.Notes));
        notes.AddRange(groups.Except(replies[..^1].SelectMany(reply => reply.Groups))
            .Select(group => PurgeNote.Waiting($"No leader of '{group}' responds.")));
        return new(request.Store)
        {
            Targets =
            [
                .. request.Targets.Concat(replies[..^1].SelectMany(reply => reply.Targets))
                    .Where(target => groups.Contains(target.Group)).DistinctBy(target => target.Group),
            ],
            StandbyTargets = replies[^1].Targets,
            Notes = [.. notes.Distinct().GroupBy(note => note.State).SelectMany(same => same.Take(MaxNotesPerState))],
        };
    }

    private string[] GroupsOf(string store, CatalogState catalog)
    {
        ListedStore? listed = Array.Find(_node.Stores, each => each.Name == store);
        HostedGroup? own = PartitionName.StoreOf(store) == store && !KeptName.IsKept(store)
            ? _host.Groups.Find(store)
            : null;
        if (listed?.Kind == GroupKind.StateMachine || own is { IsUserCode: true })
        {
            throw new CatalogException(
                CatalogError.NameConflict,
                $"'{store}' is a state machine or has a custom engine, so only the application can purge it.");
        }

        // A node learns of a deletion a moment before it removes its replica.
        return listed?.Groups ?? (own is not null && !catalog.Removed.Contains(own.Id) ? [store]
            : catalog.Changes.Select(change => change.Group).Concat(_host.Records.Gone)
                .Any(group => KeptName.Trim(PartitionName.StoreOf(group.Name)) == store) ? []
            : throw new GroupNotFoundException(
                store, $"The cluster has never had a store or log '{store}'. See 'replication store list'."));
    }

    // The standby may have a store of its own under the name, which the primary must not touch.
    private string[] CopiesOf(PurgeMessage request, List<PurgeNote> notes)
    {
        if (Array.Find(_node.Stores, each => each.Name == request.Store) is not { } listed)
        {
            return [];
        }

        if (_standby.Record is not { } record || record.Excludes(listed.Name)
            || Array.Exists(record.Gaps, gap => gap.Store.Name == listed.Name))
        {
            notes.Add(new(
                RemainingCopyKind.OtherCluster, NoteState.Final,
                "It has a store or log of this name that does not follow the primary. Purge that one there."));
            return [];
        }

        return listed.Groups;
    }

    private async Task FreeKeptCopiesAsync(PurgeMessage request, List<PurgeNote> notes, CancellationToken token)
    {
        foreach (KeptStore kept in _node.Kept.Copies.Where(kept => kept.Copy.Store == request.Store))
        {
            if (kept.Copy.KeptUntil is null)
            {
                notes.Add(new(
                    RemainingCopyKind.DivergenceReport, NoteState.Final,
                    $"The kept copy '{kept.Copy.Name}' may have the only copy of some writes. Run 'store delete' for "
                    + "it there, and purge again."));
            }
            else if (request.Step != PurgeStep.Survey)
            {
                await _node.Kept.FreeAsync(kept, token).ConfigureAwait(false);
                notes.Add(PurgeNote.Working($"The kept copy '{kept.Copy.Name}' is being deleted."));
            }
        }
    }

    private IEnumerable<PurgeNote> ScheduledBackupsOf(string store, bool isDeleted)
    {
        string[] covered = _host.Definition.Options.Backup.GroupNames;
        if (Schedule()?.LastBackup is not int last || (covered is not [] && !covered.Contains(store)))
        {
            yield break;
        }

        if (!isDeleted)
        {
            yield return new(
                RemainingCopyKind.Hold, NoteState.NeedsConsent,
                "The purge would end the schedule's chain of backups, so the next one would be full.");
        }

        yield return new(
            RemainingCopyKind.Backup, NoteState.Final,
            $"The scheduled backups up to number {last} keep what they have until they are pruned. In a bucket with "
            + "versioning, a lifecycle rule must then remove their old versions.");
    }

    private async Task<PurgeMessage> AskNodeAsync(NodeId node, PurgeMessage round, CancellationToken token)
    {
        try
        {
            if (node == _host.Self)
            {
                return await _own.ServeAsync(round, token).ConfigureAwait(false);
            }

            byte[] request = new StandbyMessage(StandbyCall.PurgeNode) { Purge = round }.Encode();
            if (_host.Definition.Transport.IsConnectedTo(node) && StandbyMessage.DecodeReply(
                await _node.AskAsync(node, request, NodeTime, token).ConfigureAwait(false)).Purge is { } reply)
            {
                return reply;
            }
        }
        catch (ReplicationException)
        {
            // The note says so.
        }

        return new(round.Store)
        {
            Notes =
            [
                PurgeNote.Waiting(
                    $"Node {node} does not respond. It erases its files when it is back. If it is lost, remove it and "
                    + "destroy its disk."),
            ],
        };
    }

    private async Task<PurgeMessage> AskStandbyAsync(PurgeMessage request, CancellationToken token)
    {
        PurgeMessage unchanged = new(request.Store) { Targets = request.StandbyTargets };
        if (request.Sources is not null || _standby.Record is not { IsPaired: true, Peer: { } peer } record)
        {
            return unchanged;
        }

        if (!record.IsSource)
        {
            string text = $"The primary {peer} has its own copy. A purge there covers both clusters.";
            return unchanged with { Notes = [new(RemainingCopyKind.OtherCluster, NoteState.Final, text)] };
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(token);
        limit.CancelAfter(StandbyTime);
        try
        {
            PurgeMessage round = unchanged with { Step = request.Step, Sources = request.Targets };
            PurgeMessage reply = (await _standby.CallPeerAsync(new(StandbyCall.Purge) { Purge = round }, limit.Token)
                .ConfigureAwait(false)).Purge ?? throw new LinkException(LinkError.Invalid, "Its reply is empty.");
            return reply with { Notes = [.. reply.Notes.Select(note => note with { Text = $"Standby: {note.Text}" })] };
        }
        catch (Exception error)
            when (error is ReplicationException or OperationCanceledException && !token.IsCancellationRequested)
        {
            string reason = error is ReplicationException ? error.Message : "It does not respond.";
            return unchanged with { Notes = [PurgeNote.Waiting($"The standby {peer} was not purged. {reason}")] };
        }
    }
}
