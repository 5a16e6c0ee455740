namespace Replication.Geo.State;

/// <summary>Validates the arguments of link commands. The caller and the node both do.</summary>
internal static class LinkArguments
{
    public const int MaxEndpoints = 16;

    public static void Validate(LinkDefinition link)
    {
        Require(
            link.Name is { Length: >= 1 and <= 64 }
            && link.Name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.'),
            $"The link name '{link.Name}' must have 1 to 64 letters, digits, '-', '_' or '.'.");
        Require(link.Prefix.Length <= 1024, $"The prefix has {link.Prefix.Length} bytes; the limit is 1024.");
        Validate(link.Source, "source");
        Validate(link.Target ?? link.Source, "target");
        if (link.Arbiter is { } arbiter)
        {
            Validate(arbiter.Cluster, "arbiter");
            Require(arbiter.Store is { Length: >= 1 and <= 128 }, "Name the arbiter's store, in 1 to 128 characters.");
            Require(link.Prefix.IsEmpty, "A link with a prefix cannot fail over, so it cannot have an arbiter.");
            Require(
                arbiter.LeaseDuration is { TotalSeconds: >= 1, TotalHours: <= 1 },
                $"The arbiter's lease duration is {arbiter.LeaseDuration}; it must be from 1 second to 1 hour.");
            Require(
                arbiter.MaxLag is null || arbiter.MaxLag >= 2 * arbiter.LeaseDuration,
                $"The lag limit is {arbiter.MaxLag}; it must be at least {2 * arbiter.LeaseDuration}, twice the lease "
                + "duration, because the lag includes the wait for the lease's end.");
        }
    }

    public static void Validate(ClusterAddress? cluster, string part) => Require(
        cluster?.Endpoints is { Count: >= 1 and <= MaxEndpoints } endpoints
        && endpoints.All(endpoint => endpoint is { IsAbsoluteUri: true, OriginalString.Length: <= 300 }),
        $"The {part} needs 1 to 16 absolute addresses, such as https://host:7001.");

    public static void Validate(LinkUpdate update)
    {
        if (update is { Source: null, Target: null, Arbiter: null, MaxLag: null })
        {
            throw new LinkException(
                LinkError.Invalid, "The update is empty. Give a source, a target, an arbiter or a lag limit.");
        }

        Check(update.Source, "source");
        Check(update.Target, "target");
        Check(update.Arbiter, "arbiter");

        static void Check(ClusterAddress? address, string part)
        {
            if (address is not null)
            {
                Validate(address, part);
            }
        }
    }

    public static void Validate(ActiveActiveLink link)
    {
        Validate(new LinkDefinition(link.Name, link.Source) { Target = link.Target });
        string? problem = link.Rules is not { Count: >= 1 and <= 64 } rules
            ? "An active-active link needs 1 to 64 merge rules."
            : rules.Any(rule => rule is not { Prefix.Length: <= 256 } || !Enum.IsDefined(rule.Type))
                ? "Each merge rule needs a prefix of up to 256 characters, and the type register, counter or set."
            : rules.GroupBy(rule => rule.Prefix).FirstOrDefault(same => same.Count() > 1) is { } repeated
                ? $"The prefix '{repeated.Key}' has several merge rules. Give it one."
            : link.MaxAbsence is not { TotalSeconds: >= 1, TotalDays: <= 365 }
                ? $"The maximum absence is {link.MaxAbsence}; it must be from 1 second to 365 days."
            : null;
        if (problem is not null)
        {
            throw new LinkException(LinkError.Invalid, problem);
        }
    }

    private static void Require(bool condition, string message)
    {
        if (!condition)
        {
            throw new LinkException(LinkError.Invalid, message);
        }
    }
}
