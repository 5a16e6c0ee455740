namespace Replication.Hosting;

/// <summary>The settings of a purge.</summary>
public sealed class PurgeOptions
{
    /// <summary>Gets or sets whether the purge may end holds on the history and chains of backups. Otherwise it changes
    /// nothing if there are any, and names them.</summary>
    /// <remarks>It first waits <see cref="StallTimeout"/> for the holds of scans and of linked clusters. A cluster
    /// whose hold ends must copy the store again.</remarks>
    public bool EndHolds { get; set; }

    /// <summary>Gets or sets whether it changes nothing, and only names the holds and the copies that it cannot reach.
    /// </summary>
    public bool DryRun { get; set; }

    /// <summary>Gets or sets how long it waits while nothing advances, as when a node is down. The default is 10 s.
    /// </summary>
    public TimeSpan StallTimeout { get; set; } = TimeSpan.FromSeconds(10);
}
