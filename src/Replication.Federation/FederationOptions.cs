using Microsoft.Extensions.Logging;
using Replication.Access;

namespace Replication.Federation;

/// <summary>The sources and mounts of a <see cref="FederatedReader"/>. Later changes do not affect a reader.</summary>
public sealed class FederationOptions
{
    /// <summary>Gets or sets the store name by which policy rules refer to the keyspace. The default is "kv".</summary>
    public string Store { get; set; } = "kv";

    /// <summary>Gets or sets the region in which the reader runs. Sources there are preferred.</summary>
    public string? Region { get; set; }

    /// <summary>Gets or sets the share of each mount's reads that may be hedged, from 0 to 1. The default is 0.05.
    /// </summary>
    public double HedgeBudget
    {
        get;
        set => field = value is >= 0 and <= 1
            ? value
            : throw new ArgumentException($"HedgeBudget is {value}; it must be from 0 to 1.");
    } = 0.05;

    /// <summary>Gets or sets the access policy, which the caller disposes. Without one, every key is readable.
    /// </summary>
    public AccessController? Access { get; set; }

    /// <summary>Gets or sets where source failures are logged.</summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Gets or sets the clock for timeouts, hedging and circuit breakers.</summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>Gets or sets whether residency trusts only the region that <see cref="Access"/> attests.</summary>
    internal bool RequiresAttestedRegion { get; set; }

    internal Dictionary<string, SourceOptions> Sources { get; } = new(StringComparer.Ordinal);

    internal List<MountOptions> Mounts { get; } = [];

    /// <summary>Adds a source. The reader disposes it, if it is disposable.</summary>
    /// <param name="name">Its name in mounts, coverage maps and logs.</param>
    /// <param name="source">The source.</param>
    /// <param name="region">Where its data is stored. A <see cref="WatchCache"/> is in the reader's region.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public SourceOptions AddSource(string name, IFederatedSource source, string? region = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(source);
        SourceOptions options = new(name, source, region);
        return Sources.TryAdd(name, options)
            ? options
            : throw new ArgumentException($"There already is a source '{name}'. Choose another name.");
    }

    /// <summary>Mounts sources at a prefix. Where mounts nest, the longest prefix owns a key.</summary>
    /// <param name="prefix">The prefix; empty for all keys.</param>
    /// <param name="sources">The names of added sources that hold copies of the same data.</param>
    /// <exception cref="ArgumentException">There is no source, or one is unknown or repeated.</exception>
    public MountOptions Mount(string prefix, params IEnumerable<string> sources)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        string[] names = [.. sources];
        if (names.Length == 0 || names.Distinct().Count() < names.Length)
        {
            throw new ArgumentException($"Mount '{prefix}' must name at least one source, and each only once.");
        }

        Mounts.Add(new(prefix, Array.ConvertAll(names, name => Sources.GetValueOrDefault(name)
            ?? throw new ArgumentException($"Mount '{prefix}' names the unknown source '{name}'. The sources are: "
                + $"{string.Join(", ", Sources.Keys)}."))));
        return Mounts[^1];
    }

    /// <summary>Disposes the sources if no reader came to own them. None has been read, so this does no I/O.</summary>
    internal void DisposeUnusedSources()
    {
        foreach (IFederatedSource source in Sources.Values.Select(each => each.Source))
        {
            if (source is IAsyncDisposable disposable)
            {
                disposable.DisposeAsync().AsTask().GetAwaiter().GetResult();
            }
            else
            {
                (source as IDisposable)?.Dispose();
            }
        }
    }
}

/// <summary>The limits that isolate a source from the others.</summary>
/// <remarks>A setter throws <see cref="ArgumentException"/> for a value outside its range.</remarks>
public sealed class SourceOptions
{
    internal SourceOptions(string name, IFederatedSource source, string? region) =>
        (Name, Source, Region) = (name, source, region);

    /// <summary>Gets or sets the time for one request, including its wait in the queue: 10 ms to 10 min. The default
    /// is 3 s.</summary>
    public TimeSpan Timeout { get; set => field = Checked(nameof(Timeout), value, 10); } = TimeSpan.FromSeconds(3);

    /// <summary>Gets or sets how long a failed source is avoided: 500 ms to 10 min. The default is 5 s.</summary>
    public TimeSpan BreakDuration { get; set => field = Checked(nameof(BreakDuration), value, 500); } =
        TimeSpan.FromSeconds(5);

    /// <summary>Gets or sets the most concurrent requests, at least 1. The default is 64.</summary>
    public int MaxConcurrency { get; set => field = Checked(nameof(MaxConcurrency), value, 1); } = 64;

    /// <summary>Gets or sets how many further requests may wait. The default is 1,024.</summary>
    public int MaxQueue { get; set => field = Checked(nameof(MaxQueue), value, 0); } = 1024;

    internal string Name { get; }

    internal IFederatedSource Source { get; }

    internal string? Region { get; }

    private int Checked(string option, int value, int min) => value >= min
        ? value
        : throw new ArgumentException($"{option} of source '{Name}' is {value}; it must be at least {min}.");

    private TimeSpan Checked(string option, TimeSpan value, int minMilliseconds) =>
        value.TotalMilliseconds >= minMilliseconds && value.TotalMinutes <= 10 ? value : throw new ArgumentException(
            $"{option} of source '{Name}' is {value}; it must be from {minMilliseconds} ms to 10 min.");
}

/// <summary>How the keys under a prefix are read.</summary>
public sealed class MountOptions
{
    internal MountOptions(string prefix, SourceOptions[] sources) => (Prefix, Sources) = (prefix, sources);

    /// <summary>Gets or sets what replaces the mount's prefix in the sources' keys. By default it is removed.</summary>
    public string SourcePrefix { get; set; } = "";

    /// <summary>Gets or sets whether <see cref="PartialResults.AllowOptional"/> needs the mount. The default is true.
    /// </summary>
    public bool Required { get; set; } = true;

    /// <summary>Gets or sets the level and fallbacks of reads that name none. The default is linearizable.</summary>
    public ReadConsistency Consistency { get; set; }

    /// <summary>Gets or sets whether the mount is merged with others at the same prefix. All of them must set it.
    /// If several hold a key, the first mounted wins.</summary>
    public bool Union { get; set; }

    /// <summary>Gets the regions whose sources may be read; empty for all.</summary>
    public ISet<string> Placement { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>Gets the regions that may receive the data; empty for all. The reader must be in one of them, and so
    /// must the principal if the read names one.</summary>
    public ISet<string> Egress { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase);

    internal string Prefix { get; }

    internal SourceOptions[] Sources { get; }

    internal string? FindConflict(IEnumerable<MountOptions> all)
    {
        if (all.Any(other => other != this && other.Prefix == Prefix && !(Union && other.Union)))
        {
            return $"The prefix '{Prefix}' is mounted twice. List copies in one mount, or make each mount a union.";
        }

        // Residency is checked for the mount's range, so the cache must not copy anything else.
        return Array.Find(Sources, each => each.Source is WatchCache cache && cache.Prefix != SourcePrefix) is { } wrong
            ? $"The prefix of cache '{wrong.Name}' must equal the source prefix '{SourcePrefix}' of mount '{Prefix}'."
            : null;
    }
}
