using System.Runtime.CompilerServices;
using Replication.Geo.Merging.Shell;
using Replication.Geo.State;
using Replication.Kv.History;

namespace Replication.Geo.Shell;

/// <summary>Authorizes and dispatches the link messages for one group.</summary>
/// <remarks>A <see cref="LinkException"/> becomes a reply. Other exceptions concern this node, and the transport may
/// try another.</remarks>
internal sealed class LinkServer(
    LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter, Func<GeoStatus> status, MeshServer mesh)
{
    private static readonly TimeSpan AwaitTime = TimeSpan.FromSeconds(1);

    private readonly LinkShipper _shipper = new(replica);
    private readonly LinkUpdater _updater = new(replica, contacts);
    private readonly LinkSetup _setup = new(replica, contacts, arbiter);
    private readonly RoleChanges _roles = new(replica, contacts, arbiter);
    private readonly Switchover _switchover = new(replica, contacts, arbiter);

    private int _managedStreams;

    /// <summary>Gets whether this node streams to the standby cluster now.</summary>
    public bool IsShipping => Volatile.Read(ref _managedStreams) > 0;

    public LinkShipper Shipper => _shipper;

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ReadOnlyMemory<byte> bytes, LinkCaller caller, CancellationToken cancellationToken)
    {
        try
        {
            return (await DispatchAsync(Admit(bytes, caller), cancellationToken).ConfigureAwait(false)).Encode();
        }
        catch (LinkException error)
        {
            return LinkMessage.Of(error).Encode();
        }
    }

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ReadOnlyMemory<byte> bytes, LinkCaller caller, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var messages = OpenAsync(bytes, caller, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using var owner = messages.ConfigureAwait(false);
        for (LinkMessage? next = LinkMessage.Reply; next is { Error: null };)
        {
            try
            {
                next = await messages.MoveNextAsync().ConfigureAwait(false) ? messages.Current : null;
            }
            catch (LinkException error)
            {
                next = LinkMessage.Of(error);
            }

            if (next is not null)
            {
                yield return next.Encode();
            }
        }
    }

    private static LinkException Unknown(LinkMessage request) =>
        new(LinkError.Invalid, $"The link call {request.Call} is unknown or incomplete. Upgrade the older side.");

    private static async Task<LinkMessage> DoneAsync(Task work)
    {
        await work.ConfigureAwait(false);
        return LinkMessage.Reply;
    }

    private LinkMessage Admit(ReadOnlyMemory<byte> bytes, LinkCaller caller)
    {
        replica.Group.ThrowIfUnreadable();
        LinkMessage request = LinkMessage.Decode(bytes);
        Guid own = replica.Environment.ClusterId;
        LinkCallTraits traits = LinkCallTraits.Of(request.Call);
        bool isAllowed = caller.IsOperator || traits.Sender == LinkSender.Anyone
            || (traits.AllowsPeer && request.From is not null && request.From == caller.Cluster);
        return (request.To ?? own) != own
            ? throw new LinkException(
                LinkError.WrongCluster, $"The endpoints belong to cluster {own}, not {request.To}. Check them.")
            : isAllowed ? request : throw new LinkException(
                LinkError.Denied,
                $"{request.Call} needs an operator's certificate for cluster {own}, or a linked node's.");
    }

    private async Task<LinkMessage> DispatchAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        if (replica.IsPlaced)
        {
            LinkChecks.RequireManualFailover(replica.Group.Name, request);
        }

        if (replica.Environment.Cluster.Role is { Peer: not null })
        {
            LinkChecks.RequireUnmanaged(replica.Group.Name, replica.State, request);
        }

        if (request is { Call: LinkCall.AwaitPosition, Sender: { } source }
            && replica.State.ManagedLink is { } idle && idle.Id == request.LinkId)
        {
            contacts.Peers.Requested(idle, source);
            contacts.CopyIfBehind(idle);
        }

        LinkMessage reply = LinkMessage.Reply;
        switch (request)
        {
            case { Call: LinkCall.Status }:
                return reply with { Status = status() };
            case { Call: LinkCall.Describe, From: { } cluster, Nodes: { } nodes }:
                await new AddressUpkeep(replica, contacts).ReceivedAsync(cluster, nodes, cancellationToken)
                    .ConfigureAwait(false);

                // Without IsDone, release 0.5 repeats the announcement as a registration.
                return reply with { Profile = replica.Profile, IsDone = true };
            case { Call: LinkCall.Describe }:
                if (replica.Head is null)
                {
                    // A group that has just been created or restored does not know its format yet.
                    await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
                }

                return reply with { Profile = replica.Profile };
            case { Call: LinkCall.Arbitrate, Claim: { Epoch: >= 0 } claim } when claim.Cluster == request.From:
                return reply with
                {
                    Claim = await replica.Data.ArbitrateAsync(request.LinkId, claim, cancellationToken)
                        .ConfigureAwait(false),
                };
            case { Call: LinkCall.AwaitPosition, Awaited: { } position }
                when await IncludesAsync(request, position, cancellationToken).ConfigureAwait(false):
                return reply with { IsDone = true };
            default:
                await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
                return await (request switch
                {
                    { Call: LinkCall.Update, From: null, Update: { } update } =>
                        _updater.UpdateAsync(update, cancellationToken),
                    { Call: LinkCall.Inspect, From: not null } => Task.FromResult(_updater.Inspect(request)),
                    _ when mesh.Handles(request) => mesh.ServeAsync(request, cancellationToken),
                    { From: null } => OperateAsync(request, cancellationToken),
                    { Call: LinkCall.Register, End: { } end } when end.Peer.ClusterId == request.From =>
                        _setup.RegisterAsync(end, request.Epoch, cancellationToken),
                    _ => ServePeerAsync(request, cancellationToken),
                }).ConfigureAwait(false);
        }
    }

    private async Task<bool> IncludesAsync(
        LinkMessage request, StorePosition at, CancellationToken cancellationToken) =>
        replica.State.Find(request.Link)?.Id == request.LinkId
        && await replica.WaitAsync(() => replica.Includes(at, request.AwaitedSegment), AwaitTime, cancellationToken)
            .ConfigureAwait(false);

    private async Task<LinkMessage> OperateAsync(LinkMessage request, CancellationToken cancellationToken) =>
        request.Call switch
        {
            LinkCall.Switchover or LinkCall.Failover => LinkMessage.Reply with
            {
                Promotion = await (request.Call == LinkCall.Failover
                    ? _roles.FailoverAsync(request.Link, cancellationToken)
                    : _switchover.RunAsync(request.Link, cancellationToken)).ConfigureAwait(false),
            },
            LinkCall.ForceFailover => LinkMessage.Reply with
            {
                Promotion = await _roles.ForceAsync(request.Link, request.IsPrimaryStopped, cancellationToken)
                    .ConfigureAwait(false),
            },
            LinkCall.Failback => await new Failback(replica, contacts, _updater)
                .RunAsync(request.Link, cancellationToken).ConfigureAwait(false),
            LinkCall.Verify when request.Digest is { Next: { } start } =>
                await CopyComparison.CompareAsync(replica, contacts, start, cancellationToken).ConfigureAwait(false),
            LinkCall.Empty => await DoneAsync(_roles.EmptyAsync(cancellationToken)).ConfigureAwait(false),
            LinkCall.RaiseEpoch =>
                await replica.RaiseEpochAsync(request.Epoch, cancellationToken).ConfigureAwait(false),
            LinkCall.ReadReport => replica.Head is null ? throw NoReport(request.ReportId) : ReadReport(request),
            LinkCall.Delete => LinkMessage.Reply with
            {
                Warning = await _setup.DeleteAsync(request.Link, cancellationToken).ConfigureAwait(false),
            },
            _ => await DoneAsync(request switch
            {
                { Call: LinkCall.Create, Definition: { } link } => _setup.CreateAsync(link, cancellationToken),
                { Call: LinkCall.CheckCreate, Definition: { } link } => _setup.CheckAsync(link, cancellationToken),
                { Call: LinkCall.Pause or LinkCall.Resume } => _setup.PauseAsync(request, cancellationToken),
                { Call: LinkCall.DeleteReport } => DeleteReportAsync(request.ReportId, cancellationToken),
                _ => throw Unknown(request),
            }).ConfigureAwait(false),
        };

    private async Task<LinkMessage> ServePeerAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        if (request.Call == LinkCall.Probe
            && await Succession.MeetAsync(replica, contacts, request, cancellationToken).ConfigureAwait(false)
                is { } fence)
        {
            return fence;
        }

        Link link = await GreetAsync(request, cancellationToken).ConfigureAwait(false);
        switch (request.Call)
        {
            case LinkCall.Probe when replica.State.Role == GeoRole.Primary:
                if (request.Sender is { Needs: not null } standby)
                {
                    await _shipper.AdvanceHoldAsync(link, standby, cancellationToken).ConfigureAwait(false);
                }

                if (request.Timestamp > replica.LogTime.Value)
                {
                    await replica.Data.TickAsync(new(request.Timestamp), cancellationToken).ConfigureAwait(false);
                }

                break;
            case LinkCall.Drain when link.IsWhole:
                await _switchover.DrainAsync(link, request, cancellationToken).ConfigureAwait(false);
                break;
            case LinkCall.Digest when link.IsWhole && request.Digest is { } page:
                return LinkMessage.Reply with { Digest = CopyComparison.Digest(replica, page) };
            case LinkCall.ReadLeases:
                return LeaseHandover.Serve(replica, link, request) with { Sender = contacts.OwnState(link) };
            case LinkCall.Unregister when request.Epoch > 0 && request.Epoch < replica.State.Epoch:
                // The request is late, and the link may have moved back here.
                break;
            case LinkCall.Unregister:
                await _setup.RemoveAsync(link, cancellationToken).ConfigureAwait(false);
                break;
            case LinkCall.Pause or LinkCall.Resume:
                await _setup.PauseAsync(request, cancellationToken).ConfigureAwait(false);
                break;
            case LinkCall.Probe or LinkCall.AwaitPosition:
                break;
            default:
                throw Unknown(request);
        }

        return LinkMessage.Reply with { Sender = contacts.OwnState(link, request.WantsSegments) };
    }

    private async IAsyncEnumerable<LinkMessage> OpenAsync(
        ReadOnlyMemory<byte> bytes, LinkCaller caller, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        LinkMessage request = Admit(bytes, caller);
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        if (request.Call == LinkCall.Pull)
        {
            await foreach (LinkMessage reply in mesh.StreamAsync(request, cancellationToken).ConfigureAwait(false))
            {
                yield return reply;
            }

            yield break;
        }

        Link link = await GreetAsync(request, cancellationToken).ConfigureAwait(false);
        IAsyncEnumerable<LinkMessage> stream = request switch
        {
            { Call: LinkCall.StreamChanges, Position: { } at } =>
                _shipper.StreamChangesAsync(link, at, cancellationToken),
            { Call: LinkCall.StreamSnapshot } => _shipper.StreamSnapshotAsync(link, request.Seed, cancellationToken),
            _ => throw Unknown(request),
        };
        LogShipment? log = replica.Head?.FirstKept is null ? null : new();
        int managed = link.IsManaged ? 1 : 0;
        Interlocked.Add(ref _managedStreams, managed);
        try
        {
            await foreach (LinkMessage message in stream.ConfigureAwait(false))
            {
                yield return log?.Adapt(message) ?? LeaseHandover.RequireReadable(message, request);
            }
        }
        finally
        {
            Interlocked.Add(ref _managedStreams, -managed);
        }
    }

    private async Task<Link> GreetAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, request.Link);
        if (link.Id != request.LinkId || link.Peer.ClusterId != request.From)
        {
            throw new LinkException(
                LinkError.NotFound,
                $"Link '{link.Name}' of the other cluster is not this link any more. Update or delete it here.");
        }

        if (request.Sender is { } peer)
        {
            await replica.NoteEpochAsync(link, peer).ConfigureAwait(false);
            await contacts.ReceivedAsync(link, peer, cancellationToken).ConfigureAwait(false);
        }

        return link;
    }

    private LinkMessage ReadReport(LinkMessage request) => replica.Read((state, head) =>
        !head.Geo.Reports.Any(report => report.Id == request.ReportId) ? throw NoReport(request.ReportId)
        : state.Row(SystemTable.Divergence, LinkMachine.ReportRowOf(request.ReportId, request.Row)) is { } row
            ? LinkMessage.Reply with { Payload = state.RecordOf(row).Value }
            : LinkMessage.Reply with { IsDone = true });

    private Task DeleteReportAsync(long id, CancellationToken cancellationToken) => replica.ChangeAsync(
        state => state.Reports.Any(report => report.Id == id)
            ? state with { Reports = Array.FindAll(state.Reports, report => report.Id != id) }
            : throw NoReport(id),
        cancellationToken, LinkStep.DeleteReport, id).AsTask();

    private LinkException NoReport(long id) => new(
        LinkError.NotFound,
        $"'{replica.Group.Name}' has no divergence report {id} in this cluster. Ask the cluster that failed back.");
}
