using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Starts a failback, which the copying loop finishes.</summary>
internal sealed class Failback(LinkedReplica replica, LinkContacts contacts, LinkUpdater updater)
{
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    /// <summary>Starts it, and waits a moment for its end. The reply names the link, which may be a new one.</summary>
    public async Task<LinkMessage> RunAsync(string name, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, name);
        try
        {
            await StartAsync(link, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error == LinkError.NotFound && replica.State.Role == GeoRole.Fenced)
        {
            name = await RelinkAsync(link, cancellationToken).ConfigureAwait(false);
        }

        await replica.WaitAsync(() => !replica.State.IsFailingBack, Poll, cancellationToken).ConfigureAwait(false);
        GeoState now = replica.State;
        return new(LinkCall.Reply, name)
        {
            IsDone = now.Role == GeoRole.Standby,
            Report = Array.Find(now.Reports, report => report.Id == now.FailbackReportId),
        };
    }

    private static LinkException WrongState(string message) => new(LinkError.WrongState, message);

    private async Task StartAsync(Link link, CancellationToken cancellationToken)
    {
        (long version, bool hasData, LinkPosition own) =
            (replica.State.Version, replica.Head!.HasData, replica.Position);
        (PeerState peer, long cut) = await contacts.CompareAsync(link, own, cancellationToken).ConfigureAwait(false);
        await replica.ChangeAsync(
            state => state switch
            {
                { Role: GeoRole.Standby } when state.SourceName != link.Name =>
                    throw WrongState($"This standby follows link '{state.SourceName}'. Use 'link update' to move it."),

                // A paused standby has not noticed yet that its source lost writes.
                { Role: GeoRole.Standby } when !peer.Ships || peer.Epoch < state.Epoch || !hasData
                    || cut == own.Revision || state.Version != version => null,

                // A failback under way can end only if the other cluster is the primary or knows a third one.
                { IsFailingBack: true, Source.IsPaused: false } when state.SourceName == link.Name
                    && (peer.Ships || peer.Primary?.ClusterId != replica.Environment.ClusterId) => null,
                { Role: GeoRole.Fenced } when !peer.Ships && peer.Primary?.ClusterId == link.Self.ClusterId =>
                    throw WrongState(LinkHealth.NoPrimary(replica.Head!, link, peer)),
                _ when state.Role is GeoRole.Primary or GeoRole.Draining || !peer.Ships => throw WrongState(
                    $"A failback runs on the cluster that was replaced, but this one is {state.Role} and {link.Peer} "
                    + $"is {peer.Role}."),
                { Reports.Length: >= LinkChecks.MaxReports } => throw LinkChecks.TooManyReports(),
                _ => state.With(link with { IsPaused = false }) with
                {
                    Role = GeoRole.Fenced,
                    IsFailingBack = true,
                    SourceName = link.Name,
                },
            },
            cancellationToken).ConfigureAwait(false);
    }

    // The successor has deleted the link. Returns the name of the new one.
    private async Task<string> RelinkAsync(Link link, CancellationToken cancellationToken)
    {
        try
        {
            LinkUpdate update = new(link.Name) { Source = link.Peer, DiscardDivergentWrites = true };
            return (await updater.UpdateAsync(update, cancellationToken).ConfigureAwait(false)).Link;
        }
        catch (LinkException error) when (replica.State is { Role: GeoRole.Fenced, IsFailingBack: false })
        {
            DivergenceReport? report = await SaveReportAsync(link, cancellationToken).ConfigureAwait(false);
            throw new LinkException(
                error.Error,
                (report is null ? "No write was lost" : $"The lost writes are saved in divergence report {report.Id}")
                + $", but this cluster stays fenced, because it cannot be linked again. {error.Message}");
        }
    }

    // Saves the writes that the other cluster lacks, and discards nothing.
    private async Task<DivergenceReport?> SaveReportAsync(Link link, CancellationToken cancellationToken)
    {
        (GroupHead head, LinkPosition own) = (replica.Head!, replica.Position);
        LinkMessage request = new(LinkCall.Inspect, link.Name);
        LinkMessage found =
            await contacts.CallAsync(link.Peer, replica.Group.Name, request, cancellationToken).ConfigureAwait(false);
        long cut = LinkRules.CutOf(own, found.Sender!.Position);
        return await DivergenceWriter.SaveAsync(replica, head, link, cut).ConfigureAwait(false);
    }
}
