namespace Replication.Geo.State;

/// <summary>Who sends a link call.</summary>
internal enum LinkSender
{
    Anyone,

    /// <summary>A node of another cluster.</summary>
    Peer,

    /// <summary>An operator, or the other end of the link on an operator's behalf.</summary>
    OperatorOrPeer,

    Operator,
}

/// <summary>How a server treats one link call.</summary>
/// <param name="Sender">Who may send it.</param>
/// <param name="IsMesh">Whether it exists only for active-active links.</param>
/// <param name="IsStream">Whether its reply is a stream.</param>
internal readonly record struct LinkCallTraits(LinkSender Sender, bool IsMesh = false, bool IsStream = false)
{
    public bool AllowsPeer => Sender is LinkSender.Peer or LinkSender.OperatorOrPeer;

    public bool IsAdministration => Sender is LinkSender.Operator or LinkSender.OperatorOrPeer;

    /// <summary>Classifies a call. No handler accepts an undefined one, so its sender is told to upgrade.</summary>
    public static LinkCallTraits Of(LinkCall call) =>
        Enum.IsDefined(call) ? OfDefined(call) : new(LinkSender.OperatorOrPeer);

#pragma warning disable CS8524 // Without a default arm, a new call does not compile until it is listed.
    private static LinkCallTraits OfDefined(LinkCall call) => call switch
    {
        LinkCall.Status => new(LinkSender.Anyone),
        LinkCall.Reply or LinkCall.Describe or LinkCall.Register or LinkCall.Unregister or LinkCall.Probe
            or LinkCall.AwaitPosition or LinkCall.Drain or LinkCall.Arbitrate or LinkCall.Inspect
            or LinkCall.ReadLeases
            or LinkCall.Digest => new(LinkSender.Peer),
        LinkCall.StreamChanges or LinkCall.StreamSnapshot => new(LinkSender.Peer, IsStream: true),
        LinkCall.DescribeMesh or LinkCall.CheckJoin or LinkCall.Join or LinkCall.Leave =>
            new(LinkSender.Peer, IsMesh: true),
        LinkCall.Pull => new(LinkSender.Peer, IsMesh: true, IsStream: true),
        LinkCall.Pause or LinkCall.Resume => new(LinkSender.OperatorOrPeer),
        LinkCall.Create or LinkCall.Switchover or LinkCall.Failover or LinkCall.Failback or LinkCall.Delete
            or LinkCall.ReadReport or LinkCall.DeleteReport or LinkCall.Update or LinkCall.RaiseEpoch
            or LinkCall.CheckCreate or LinkCall.ForceFailover or LinkCall.Verify
            or LinkCall.Empty => new(LinkSender.Operator),
        LinkCall.CreateMesh or LinkCall.RemovePeer or LinkCall.ReadConflicts => new(LinkSender.Operator, IsMesh: true),
    };
#pragma warning restore CS8524
}
