using Replication.Errors;
using Replication.Geo.State;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>What an operator does to a link, and the ranges that a new link would copy.</summary>
internal readonly record struct LinkAction(LinkCall Kind, string Link = "", IEnumerable<KeyRange>? Copied = null);

/// <summary>The methods of the GeoLinks and LinkAdmin services.</summary>
internal static class LinkMethods
{
    public static readonly RemoteMethod<LinkRequest, LinkResponse> Locate =
        new("GeoLinks/Locate", CallKind.Read, AccessRule.Visible, r => r.Group) { Reveals = _ => [KeyRange.All] };

    public static readonly RemoteMethod<LinkRequest, LinkResponse> Exchange =
        new("GeoLinks/Exchange", CallKind.RepeatableWrite, AccessRule.LinkMessage, r => r.Group)
        {
            Reveals = _ => [KeyRange.All],
        };

    public static readonly RemoteMethod<LinkRequest, LinkFragment> Pull =
        new("GeoLinks/Pull", CallKind.Read, AccessRule.LinkStream, r => r.Group) { Reveals = _ => [KeyRange.All] };

    public static readonly RemoteMethod<LinkStatusRequest, LinkStatusResponse> GetStatus =
        new("LinkAdmin/GetStatus", CallKind.Read, AccessRule.Visible, r => r.Group);

    public static readonly RemoteMethod<CreateLinkRequest, LinkChangeResponse> Create =
        new("LinkAdmin/Create", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Create, r.Link, [KeyRange.Prefix(r.Prefix.Memory)]),
        };

    public static readonly RemoteMethod<CreateActiveActiveRequest, LinkChangeResponse> CreateActiveActive =
        new("LinkAdmin/CreateActiveActive", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.CreateMesh, r.Link, r.Prefixes.Select(rule => KeyRange.Prefix(rule.Prefix))),
        };

    public static readonly RemoteMethod<UpdateLinkRequest, LinkChangeResponse> Update =
        new("LinkAdmin/Update", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Update, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, LinkChangeResponse> Pause =
        new("LinkAdmin/Pause", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Pause, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, LinkChangeResponse> Resume =
        new("LinkAdmin/Resume", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Resume, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, LinkChangeResponse> Delete =
        new("LinkAdmin/Delete", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Delete, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, PromotionResponse> Switchover =
        new("LinkAdmin/Switchover", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Switchover, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, PromotionResponse> Failover =
        new("LinkAdmin/Failover", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Failover, r.Link),
        };

    public static readonly RemoteMethod<ForceFailoverRequest, PromotionResponse> ForceFailover =
        new("LinkAdmin/ForceFailover", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.ForceFailover, r.Link),
        };

    public static readonly RemoteMethod<NamedLinkRequest, LinkChangeResponse> Failback =
        new("LinkAdmin/Failback", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.Failback, r.Link),
        };

    public static readonly RemoteMethod<RemoveLinkPeerRequest, LinkChangeResponse> RemovePeer =
        new("LinkAdmin/RemovePeer", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = r => new(LinkCall.RemovePeer, r.Link),
        };

    public static readonly RemoteMethod<RaiseEpochRequest, RaiseEpochResponse> RaiseEpoch =
        new("LinkAdmin/RaiseEpoch", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = _ => new(LinkCall.RaiseEpoch),
        };

    public static readonly RemoteMethod<DivergenceRequest, LostWrite> ReadDivergence =
        new("LinkAdmin/ReadDivergence", CallKind.Read, AccessRule.LinkOperator, r => r.Group)
        {
            Link = _ => new(LinkCall.ReadReport),
            Reveals = _ => [KeyRange.All],
        };

    public static readonly RemoteMethod<DivergenceRequest, LinkChangeResponse> DeleteDivergence =
        new("LinkAdmin/DeleteDivergence", CallKind.Write, AccessRule.LinkOperator, r => r.Group)
        {
            Link = _ => new(LinkCall.DeleteReport),
            Reveals = _ => [KeyRange.All],
        };

    public static readonly RemoteMethod<ReadConflictsRequest, LinkConflict> ReadConflicts =
        new("LinkAdmin/ReadConflicts", CallKind.Read, AccessRule.LinkOperator, r => r.Group)
        {
            Link = _ => new(LinkCall.ReadConflicts),
            Reveals = _ => [KeyRange.All],
        };

    public static RemoteMethod[] All =>
    [
        Locate, Exchange, Pull, GetStatus, Create, CreateActiveActive, Update, Pause, Resume, Delete, Switchover,
        Failover, ForceFailover, Failback, RemovePeer, RaiseEpoch, ReadDivergence, DeleteDivergence, ReadConflicts,
    ];
}
