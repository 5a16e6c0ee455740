using Replication.Geo;

namespace Replication.Hosting;

/// <summary>Pairs two clusters as primary and standby. Use the same values in both regions.</summary>
/// <remarks>A cluster acts on them only until it has a role, so a restart never undoes a failover or a command.
/// </remarks>
public sealed class StandbyOptions
{
    /// <summary>Gets the two clusters by name, each with its addresses, separated by commas. A node's own cluster has
    /// its cluster's name or id, or lists its address.</summary>
    public IDictionary<string, string> Clusters { get; } = new Dictionary<string, string>(StringComparer.Ordinal);

    /// <summary>Gets or sets the name of the cluster that is the primary at first.</summary>
    public string? Primary { get; set; }

    /// <summary>Gets or sets the addresses of a third cluster that decides automatic failovers, separated by commas.
    /// By default there is none.</summary>
    public string? Arbiter { get; set; }

    /// <summary>Gets or sets the arbiter's store. The default is <c>kv</c>.</summary>
    public string ArbiterStore { get; set; } = "kv";

    /// <summary>Gets or sets the arbiter's lease, from 1 s to 1 hour. The default is 10 s.</summary>
    public TimeSpan LeaseDuration { get; set; } = TimeSpan.FromSeconds(10);

    /// <inheritdoc cref="LinkArbiter.MaxLag"/>
    public TimeSpan? MaxLag { get; set; }

    /// <summary>Gets or sets the stores, logs and state machines that are not copied, separated by commas.</summary>
    public string? Exclude { get; set; }

    /// <summary>Gets or sets whether a standby's injected stores and logs send writes and linearizable reads to the
    /// primary. Both clusters must set it. The default is false.</summary>
    public bool ForwardToPrimary { get; set; }

    internal bool IsEnabled => Clusters.Count > 0;

    internal string[] ExcludedNames => Split(Exclude);

    internal ClusterAddress AddressOf(string cluster) => Parse(Clusters[cluster]);

    /// <summary>Gets how one of the clusters would become the other's standby.</summary>
    internal StandbyDefinition DefinitionFor(string own) => new(AddressOf(Clusters.Keys.First(name => name != own)))
    {
        Target = AddressOf(own),
        Arbiter = string.IsNullOrWhiteSpace(Arbiter)
            ? null
            : new(Parse(Arbiter), ArbiterStore, LeaseDuration) { MaxLag = MaxLag },
        Exclude = ExcludedNames,
    };

    internal IEnumerable<string> Problems()
    {
        if (!IsEnabled)
        {
            return Primary is null && Arbiter is null ? [] : ["Standby:Clusters is empty; it must name two clusters."];
        }

        string names = string.Join(", ", Clusters.Keys);
        if (Clusters.Count != 2 || !Clusters.ContainsKey(Primary ?? ""))
        {
            return [Clusters.Count != 2
                ? $"Standby:Clusters names {names}; it must name two clusters."
                : $"Standby:Primary is '{Primary}'; it must be one of {names}."];
        }

        try
        {
            Cluster.Standby.StandbyArguments.Validate(DefinitionFor(Primary!));
            return [];
        }
        catch (LinkException error)
        {
            return [$"The Standby settings are invalid. {error.Message}"];
        }
    }

    private static string[] Split(string? list) =>
        (list ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static ClusterAddress Parse(string? list) => new(Array.ConvertAll(
        Split(list),
        text => Uri.TryCreate(text, UriKind.Absolute, out Uri? address) && address.Scheme is "http" or "https"
            ? address
            : throw new LinkException(LinkError.Invalid, $"The address '{text}' must look like https://host:7001.")));
}
