using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.Grpc.Dashboard;

/// <summary>What the page shows. Times are Unix milliseconds, and durations are seconds.</summary>
/// <param name="Server">The name of the server that made the survey.</param>
internal sealed record DashboardState(string Server)
{
    public long Time { get; init; }

    public bool IsGateway { get; init; }

    public string? Address { get; init; }

    public Guid? ClusterId { get; init; }

    public string? ClusterName { get; init; }

    public string? Viewer { get; init; }

    public IReadOnlyList<NodeView> Nodes { get; init; } = [];

    public IReadOnlyList<GroupView> Groups { get; init; } = [];

    public IReadOnlyList<LinkView> Links { get; init; } = [];

    public IReadOnlyList<ConsumerView> Consumers { get; init; } = [];

    public WorkView Work { get; init; } = WorkView.None;

    public StandbyView? Standby { get; init; }

    public BackupView? Backup { get; init; }

    public IReadOnlyList<SourceView> Sources { get; init; } = [];

    public IReadOnlyList<RequestSample> Samples { get; init; } = [];

    public IReadOnlyList<EventView> Events { get; init; } = [];
}

/// <summary>The color of an item, from best to worst.</summary>
internal enum Condition
{
    Ok,
    Idle,
    Warning,
    Critical,
}

internal sealed record NodeView(int Id, Condition Health, string Status)
{
    public bool IsSelf { get; init; }

    /// <summary>Gets <c>active</c> or <c>draining</c> in a cluster with placed groups; otherwise null.</summary>
    public string? Placement { get; init; }

    public string? Address { get; init; }

    public string? Region { get; init; }

    public string? Version { get; init; }

    public double? Uptime { get; init; }

    public string? Error { get; init; }
}

internal sealed record GroupView(string Name, Condition Health, string Status, IReadOnlyList<ReplicaView> Replicas)
{
    public string? Kind { get; init; }

    /// <summary>Gets the store or log that it is a partition of; null if none.</summary>
    public string? Store { get; init; }

    public string? GeoRole { get; init; }

    public int? Leader { get; init; }

    public long Term { get; init; }

    public long CommitIndex { get; init; }

    public long? KeyCount { get; init; }

    public long? DataBytes { get; init; }
}

/// <summary>A member of a group. Its lag counts the committed entries that it lacks.</summary>
internal sealed record ReplicaView(int Node, string Role, Condition Health, long? Lag);

/// <summary>A link of a group. Data flows <c>out</c>, <c>in</c>, <c>both</c> ways or <c>none</c>.</summary>
internal sealed record LinkView(
    string Group, string Name, Condition Health, string Status, string Direction, IReadOnlyList<string> PeerAddresses)
{
    public Guid? PeerId { get; init; }

    /// <summary>Gets whether it belongs to the cluster's standby, whose status sums these links up.</summary>
    public bool IsManaged { get; init; }

    public long? Lag { get; init; }

    public double? Rpo { get; init; }

    public double? SinceContact { get; init; }

    public string? Error { get; init; }
}

/// <summary>A named consumer of a log. Its position is the last one that it committed; a partitioned log has
/// none.</summary>
internal sealed record ConsumerView(
    string Group, string Name, Condition Health, string Status, long? Position, long Lag, string? Instance);

internal sealed record SourceView(string Name, Condition Health, string Status)
{
    public double? Rate { get; init; }

    public double? Failures { get; init; }

    public double? P99 { get; init; }
}

/// <summary>Requests per second, and their latencies, since the previous sample.</summary>
internal sealed record RequestSample(
    long Time, double Reads, double Writes, double Failures, double? ReadP50, double? ReadP99, double? WriteP50,
    double? WriteP99);

/// <summary>A change, with the first few of the groups that it concerns.</summary>
internal sealed record EventView(
    long Time, Condition Health, string Text, IReadOnlyList<string> Groups, int GroupCount);

internal sealed record DashboardError(string Error);

[JsonSerializable(typeof(DashboardState))]
[JsonSerializable(typeof(DashboardError))]
internal sealed partial class DashboardJson : JsonSerializerContext
{
    public static DashboardJson Web { get; } = new(new JsonSerializerOptions(JsonSerializerDefaults.Web)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Converters = { new JsonStringEnumConverter<Condition>(JsonNamingPolicy.CamelCase) },
    });
}
