using Replication.Primitives;

namespace Replication.Geo.State;

/// <summary>Checks a link against the state of its two ends.</summary>
internal static class LinkChecks
{
    public const int MaxLinks = 256;
    public const int MaxReports = 64;

    /// <summary>Refuses a target that could not hold or, after a promotion, serve what the source accepts.</summary>
    public static void RequireCompatible(GroupProfile source, GroupProfile target, string group)
    {
        if (source.ClusterId == target.ClusterId)
        {
            throw new LinkException(
                LinkError.WrongCluster,
                $"The source is this cluster itself, or has the same id ({source.ClusterId}). Link two clusters with "
                + "different ids.");
        }

        string? problem = source.Kind != target.Kind
            ? $"'{group}' is a {source.Kind} in the source and a {target.Kind} here. Link groups of the same kind."
            : CompareLimits(source.Limits, target.Limits);
        if (problem is not null)
        {
            throw new LinkException(LinkError.Incompatible, problem);
        }
    }

    /// <summary>Names a limit that is smaller on the standby; null if there is none.</summary>
    public static string? CompareLimits(KeyValueLimits source, KeyValueLimits standby)
    {
        return Smaller(nameof(KeyValueLimits.KeyBytesMax), source.KeyBytesMax, standby.KeyBytesMax)
            ?? Smaller(nameof(KeyValueLimits.ValueBytesMax), source.ValueBytesMax, standby.ValueBytesMax)
            ?? Smaller(nameof(KeyValueLimits.BatchBytesMax), source.BatchBytesMax, standby.BatchBytesMax)
            ?? Smaller(
                nameof(KeyValueLimits.BatchOperationsMax), source.BatchOperationsMax, standby.BatchOperationsMax);

        static string? Smaller(string name, int source, int standby) => standby < source
            ? $"{name} is {standby} on the standby and {source} in the source. Raise it on the standby."
            : null;
    }

    /// <summary>Refuses a link that a source cannot add to those it has.</summary>
    public static void RequireRoom(GeoState source, Link link)
    {
        Link[] others = source.Without(link).Links;
        string? problem = source.Role != GeoRole.Primary
            ? $"The source is not the primary. Link to {source.Source?.Peer} instead."
            : source.Find(link.Name) is { } same && same.Peer.ClusterId != link.Peer.ClusterId
                ? $"The source already has a link '{link.Name}', to {same.Peer}. Choose another name."
            : source.Mesh is { } mesh ? $"The source has the active-active link '{mesh.Name}', and can have no other."
            : others.Length >= MaxLinks ? $"The source already has {MaxLinks} links. Delete one."
            : link.IsWhole && others.Any(other => other.IsWhole && (other.Arbiter ?? link.Arbiter) is not null)
                ? "A group with an arbiter can have only one standby without a prefix. Delete the other link."
            : null;
        if (problem is not null)
        {
            throw new LinkException(LinkError.WrongState, problem);
        }
    }

    /// <summary>Refuses a cluster whose group is below format 6.</summary>
    public static void RequireSupported(bool hasFormat6, ClusterAddress cluster)
    {
        if (!hasFormat6)
        {
            throw new LinkException(LinkError.Incompatible, LinkHealth.Unsupported(cluster));
        }
    }

    /// <summary>Refuses to create a link again with other addresses than it has. Null stands for any.</summary>
    public static void RequireSame(string link, string part, ClusterAddress? current, ClusterAddress? wanted)
    {
        if (current is not null && wanted is not null && !current.Endpoints.ToHashSet().SetEquals(wanted.Endpoints))
        {
            throw new LinkException(
                LinkError.WrongState,
                $"Link '{link}' already exists with the {part} {current}, not {wanted}. Use 'link update'.");
        }
    }

    /// <summary>Refuses the requests that a placed group or partition does not support.</summary>
    public static void RequireManualFailover(string group, LinkMessage request)
    {
        string? feature = request switch
        {
            _ when LinkCallTraits.Of(request.Call).IsMesh => "have an active-active link",
            { Definition.Arbiter: not null } or { End.Arbiter: not null }
                or { Update: { Arbiter: not null } or { MaxLag: not null } } => "have an arbiter",
            _ => null,
        };
        if (feature is not null)
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"'{PartitionName.StoreOf(group)}' is placed or partitioned, so it cannot {feature}. Use an "
                + "active-passive link with manual failover, or a store without --replicas and --partitions.");
        }
    }

    /// <summary>Refuses the requests that would give one group of a standby cluster another role than the rest.
    /// </summary>
    public static void RequireUnmanaged(string group, GeoState state, LinkMessage request)
    {
        if (state.ManagedLink is { } link && (request.Link == link.Name || request.Call == LinkCall.CreateMesh)
            && request.Call is LinkCall.Switchover or LinkCall.Failover or LinkCall.ForceFailover or LinkCall.Failback
                or LinkCall.Delete or LinkCall.Update or LinkCall.Create or LinkCall.CreateMesh or LinkCall.Drain
                or LinkCall.Register or LinkCall.Unregister)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"Link '{link.Name}' of '{group}' belongs to a standby cluster. Use the 'standby' commands, or first "
                + $"run 'standby update --exclude {PartitionName.StoreOf(group)}'.");
        }
    }

    public static LinkException TooManyReports() => new(
        LinkError.WrongState,
        $"This cluster already keeps {MaxReports} divergence reports. Save and delete one with 'link divergence'.");
}
