using Replication.Access;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using static Replication.Access.AccessRights;

namespace Replication.Grpc.Authorization;

/// <summary>Authorizes link messages, from operators and from the nodes of other clusters.</summary>
/// <param name="statusOf">Gets the links of a group as this node knows them; null if it has no such group.</param>
internal sealed class LinkAuthorization(Func<string, GeoStatus?> statusOf)
{
    private static readonly KeyRange ArbiterKeys = KeyRange.Prefix("replication/arbiter/");

    public void Demand(RouteCall call, LinkRequest request, bool isStream)
    {
        string group = request.Group;
        if (group == StandbyMessage.Group)
        {
            DemandStandby(call, request);
            return;
        }

        call.DemandVisible(group);
        LinkMessage message;
        try
        {
            message = LinkMessage.Decode(request.Message.Memory);
        }
        catch (LinkException e)
        {
            throw call.Deny(group, e.Message);
        }

        call = Describe(call, message.Call, message.Link);
        LinkCallTraits traits = LinkCallTraits.Of(message.Call);
        if (isStream != traits.IsStream)
        {
            throw call.Deny(group, "The message does not belong on this route.");
        }

        if (message.From is null && traits.IsAdministration)
        {
            DemandOperator(call, group, message.Call, message.Link, CopiedBy(message));
        }
        else if (traits.Sender != LinkSender.Anyone)
        {
            DemandPeer(call, group, message);
        }
    }

    /// <summary>Authorizes an operator's call, which may start copying some ranges into this cluster.</summary>
    public static void DemandOperator(
        RouteCall call, string group, LinkCall kind, string link, params IEnumerable<KeyRange> copied)
    {
        call = Describe(call, kind, link);
        call.DemandVisible(group);
        foreach (KeyRange range in copied)
        {
            call.DemandPlacement(group, call.Caller.Access.Region, range);
        }

        // Reports and conflicts contain keys and values.
        call.Demand(kind is LinkCall.ReadReport or LinkCall.ReadConflicts ? Read | Admin : Admin, group);
    }

    // The other cluster can replace this one as a whole. What it may copy is checked for each group.
    private static void DemandStandby(RouteCall call, LinkRequest request)
    {
        const string All = AccessPolicy.AllStores;
        call.DemandVisible(All);
        StandbyMessage message;
        try
        {
            message = StandbyMessage.Decode(request.Message.Memory);
        }
        catch (LinkException e)
        {
            throw call.Deny(All, e.Message);
        }

        call = call with { Operation = $"Standby/{message.Call}" };
        if (message.IsFromPeer && !IsNodeOf(call, message.From))
        {
            throw call.Deny(All, "This needs the certificate of a node of the other cluster.");
        }

        // Granted admin rights are audited, which the frequent calls would flood.
        if (message.Call is StandbyCall.Heartbeat or StandbyCall.Promise && call.Caller.AdministersAll)
        {
            return;
        }

        if (message.Call != StandbyCall.Status)
        {
            call.Demand(Admin, All);
        }
    }

    private static bool IsNodeOf(RouteCall call, Guid? cluster) =>
        call.Certificate is not null && NodeCertificateName.TryFind(call.Certificate, out NodeCertificateName node)
        && node.ClusterId == cluster;

    private static RouteCall Describe(RouteCall call, LinkCall kind, string link) =>
        call with { Operation = $"Link/{kind} {string.Concat(link.Take(64))}".TrimEnd() };

    private static IEnumerable<KeyRange> RangesOf(IEnumerable<MergeRule?>? rules) =>
        (rules ?? []).Select(rule => KeyRange.Prefix(rule?.Prefix ?? ""));

    private static IEnumerable<KeyRange> CopiedBy(LinkMessage message) => message.Call switch
    {
        LinkCall.Create or LinkCall.CheckCreate => [KeyRange.Prefix(message.Definition?.Prefix ?? default)],
        LinkCall.CreateMesh => RangesOf(message.ActiveActive?.Rules).DefaultIfEmpty(),
        _ => [],
    };

    private static void DemandCopy(RouteCall call, string group, LinkCall kind, AccessRights rights, KeyRange range)
    {
        if (kind is LinkCall.Register or LinkCall.StreamChanges or LinkCall.StreamSnapshot or LinkCall.Drain
            or LinkCall.CheckJoin or LinkCall.Join or LinkCall.Pull)
        {
            call.DemandPlacement(group, call.Caller.Principal.Region, range);
            call.Demand(rights, group, range);
        }
        else if (rights.HasFlag(Write))
        {
            // No data leaves, but any message of such a peer can fence this cluster.
            call.Demand(Write, group, range);
        }
    }

    private void DemandPeer(RouteCall call, string group, LinkMessage message)
    {
        if (!IsNodeOf(call, message.From))
        {
            throw call.Deny(group, "This needs the certificate of a node of the linked cluster.");
        }

        foreach ((AccessRights rights, KeyRange range) in NeedsOf(call, group, message))
        {
            DemandCopy(call, group, message.Call, rights, range);
        }

        if (message.Call is LinkCall.Register or LinkCall.Unregister or LinkCall.Drain or LinkCall.Join
            or LinkCall.Leave or LinkCall.Pause or LinkCall.Resume)
        {
            call.AuditAdministration(group);
        }
    }

    // The group refuses a link that does not exist. This node may not know a new one yet, so a stream is checked again
    // before its first message, when the node has caught up.
    private IEnumerable<(AccessRights, KeyRange)> NeedsOf(RouteCall call, string group, LinkMessage message)
    {
        return message.Call switch
        {
            LinkCall.Describe or LinkCall.DescribeMesh or LinkCall.Inspect or LinkCall.Unregister or LinkCall.Leave
                when message.Sender is null => [],
            LinkCall.Arbitrate => [(Write, ArbiterKeys)],
            LinkCall.Probe when message.Predecessor is not null => [Standby(default)],
            LinkCall.Register => [Standby(message.End?.Prefix)],
            LinkCall.CheckJoin or LinkCall.Join => Merged(message.Mesh?.Rules).DefaultIfEmpty(Standby(default)),
            LinkCall.Pull => Merged(statusOf(group)?.ActiveActive?.Rules),
            LinkCall.Probe or LinkCall.AwaitPosition or LinkCall.Drain or LinkCall.Pause or LinkCall.Resume
                or LinkCall.Unregister or LinkCall.StreamChanges or LinkCall.StreamSnapshot or LinkCall.ReadLeases
                or LinkCall.Digest =>
                (statusOf(group)?.Links ?? []).Where(link => link.Name == message.Link)
                    .Select(link => Standby(link.Prefix)),
            _ => throw call.Deny(group, "Another cluster may not send this message."),
        };

        // A standby of the whole group can become its primary.
        static (AccessRights, KeyRange) Standby(ReadOnlyMemory<byte> prefix) =>
            (prefix.IsEmpty ? Read | Write : Read, KeyRange.Prefix(prefix));

        static IEnumerable<(AccessRights, KeyRange)> Merged(IEnumerable<MergeRule>? rules) =>
            RangesOf(rules).Select(range => (Read | Write, range));
    }
}
