using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>Validates the arguments of standby commands. The caller and the node both do.</summary>
internal static class StandbyArguments
{
    private const int MaxExcluded = 4096;

    public static void Validate(StandbyDefinition standby)
    {
        LinkArguments.Validate(
            new LinkDefinition(Link.ManagedName, standby.Source)
            {
                Target = standby.Target,
                Arbiter = standby.Arbiter,
            });
        ValidateNames(standby.Exclude);
    }

    public static void Validate(StandbyUpdate update)
    {
        ValidateNames(update.Exclude);
        ValidateNames(update.Include);
        if (update.Peer is { } peer)
        {
            LinkArguments.Validate(peer, "other cluster");
        }

        if (update.Arbiter is { } arbiter)
        {
            LinkArguments.Validate(arbiter.Cluster, "arbiter");
            LinkArguments.Validate(new LinkDefinition(Link.ManagedName, arbiter.Cluster) { Arbiter = arbiter });
        }

        string? problem = update switch
        {
            { Peer: null, Arbiter: null, RemovesArbiter: false, Exclude: [], Include: [] } =>
                "The update is empty. Give addresses, an arbiter, or names to exclude or include.",
            { Arbiter: not null, RemovesArbiter: true } => "The update both gives and removes an arbiter. Choose one.",
            _ when update.Exclude.Intersect(update.Include).FirstOrDefault() is { } both =>
                $"The update both excludes and includes '{both}'. Choose one.",
            _ => null,
        };
        if (problem is not null)
        {
            throw new LinkException(LinkError.Invalid, problem);
        }
    }

    public static void ValidateNames(IReadOnlyList<string>? names)
    {
        string? problem = names is not { Count: <= MaxExcluded } ? $"Give a list of at most {MaxExcluded} names."
            : names.Any(name => name is not { Length: >= 1 and <= 128 }) ? "A name must have 1 to 128 characters."
            : names.FirstOrDefault(name => PartitionName.StoreOf(name) != name) is { } partition
                ? $"'{partition}' is one partition. Name the whole of '{PartitionName.StoreOf(partition)}'."
            : null;
        if (problem is not null)
        {
            throw new LinkException(LinkError.Invalid, problem);
        }
    }

    public static LinkException NoPeer() => new(
        LinkError.NotFound,
        "This cluster has neither a standby nor a primary. Run 'standby create' on the cluster that is to follow.");
}
