using System.Diagnostics.CodeAnalysis;
using Replication.Geo;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Linking;

/// <summary>Converts typed link requests. A malformed field throws <see cref="LinkException"/>.</summary>
internal static class LinkRequests
{
    private const long MaxMilliseconds = long.MaxValue / TimeSpan.TicksPerMillisecond;

    public static LinkDefinition Read(CreateLinkRequest request) => new(request.Link, Read(request.Source ?? new()))
    {
        Target = Read(request.Target),
        Prefix = request.Prefix.Memory,
        Arbiter = request.Arbiter is { } arbiter ? Read(arbiter) : null,
        DiscardDivergentWrites = request.DiscardDivergentWrites,
    };

    public static LinkUpdate Read(UpdateLinkRequest request) => new(request.Link)
    {
        Source = Read(request.Source),
        Target = Read(request.Target),
        Arbiter = Read(request.Arbiter),
        MaxLag = !request.HasMaxLagMs ? null
            : request.MaxLagMs is 0 or -1 ? Timeout.InfiniteTimeSpan
            : DurationOf(request.MaxLagMs, "max_lag_ms"),
        DiscardDivergentWrites = request.DiscardDivergentWrites,
    };

    public static ActiveActiveLink Read(CreateActiveActiveRequest request)
    {
        ActiveActiveLink link = new(request.Link, Read(request.Source ?? new()), [.. request.Prefixes.Select(Read)]);
        return link with
        {
            Target = Read(request.Target),
            MaxAbsence = DurationOf(request.MaxAbsenceMs, "max_absence_ms") ?? link.MaxAbsence,
        };
    }

    public static StandbyDefinition Read(CreateStandbyRequest request) => new(Read(request.Source ?? new()))
    {
        Target = Read(request.Target),
        Arbiter = request.Arbiter is { } arbiter ? Read(arbiter) : null,
        Exclude = [.. request.Exclude],
        DiscardDivergentWrites = request.DiscardDivergentWrites,
        ReplacesStandby = request.ReplacesStandby,
    };

    public static StandbyUpdate Read(UpdateStandbyRequest request) => new()
    {
        Peer = Read(request.Peer),
        Arbiter = request.Arbiter is { } arbiter ? Read(arbiter) : null,
        RemovesArbiter = request.RemovesArbiter,
        Exclude = [.. request.Exclude],
        Include = [.. request.Include],
    };

    public static string Read(StartEmptyRequest request) =>
        request.Name.Length > 0 ? request.Name : throw Invalid("name is empty. Give a store or a log.");

    public static Guid ClusterIdOf(string text) =>
        Guid.TryParse(text, out Guid id) ? id : throw Invalid($"cluster_id must be a UUID, but is '{text}'.");

    private static LinkArbiter Read(CreateLinkRequest.Types.Arbiter arbiter) =>
        new(Read(arbiter.Cluster ?? new()), arbiter.Store, DurationOf(arbiter.LeaseMs, "lease_ms") ?? TimeSpan.Zero)
        {
            MaxLag = arbiter.MaxLagMs == -1 ? Timeout.InfiniteTimeSpan : DurationOf(arbiter.MaxLagMs, "max_lag_ms"),
        };

    [return: NotNullIfNotNull(nameof(cluster))]
    private static ClusterAddress? Read(ClusterEndpoints? cluster) => cluster is null ? null : new(
        [.. cluster.Endpoints.Select(AddressOf)], cluster.ClusterId is "" ? default : ClusterIdOf(cluster.ClusterId));

    private static MergeRule Read(MergedPrefix rule) => new(rule.Prefix, rule.Type switch
    {
        MergedPrefix.Types.Type.Register => MergeType.Register,
        MergedPrefix.Types.Type.Counter => MergeType.Counter,
        MergedPrefix.Types.Type.Set => MergeType.Set,
        _ => throw Invalid($"The type of prefix '{rule.Prefix}' is {rule.Type}. Choose register, counter or set."),
    });

    private static Uri AddressOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? address) && address.Scheme is "http" or "https"
            ? address
            : throw Invalid($"An endpoint must look like https://host:7001, but one is '{text}'.");

    private static TimeSpan? DurationOf(long milliseconds, string name) => milliseconds switch
    {
        0 => null,
        > 0 and <= MaxMilliseconds => TimeSpan.FromMilliseconds(milliseconds),
        _ => throw Invalid($"{name} is {milliseconds}, which is out of range. Give a duration in milliseconds."),
    };

    private static LinkException Invalid(string message) => new(LinkError.Invalid, message);
}
