using System.Runtime.CompilerServices;
using Replication.Access;
using Replication.Federation.Adapters;
using Replication.Federation.Routing;
using Replication.Federation.Scanning;

namespace Replication.Federation;

/// <summary>Reads several stores and databases as one ordered keyspace. Thread-safe.</summary>
/// <remarks>Levels hold per mount; there is no snapshot across mounts. A read throws
/// <see cref="FederatedReadException"/> if a mount that it needs cannot be read, <see cref="AccessDeniedException"/>
/// if the policy forbids it, and <see cref="KeyValueStoreException"/> for a revision or session that a store does not
/// have. The caller leaves keys unchanged while it uses the result.</remarks>
public sealed class FederatedReader : IAsyncDisposable
{
    private const int MultiGetConcurrency = 32;
    private const int MaxBatchKeys = 128;

    private readonly Dictionary<string, IsolatedSource> _sources;
    private readonly MountTable _mounts;
    private readonly string[] _prefixes;
    private readonly Router _router;
    private readonly FederationTelemetry _telemetry;
    private readonly AccessController? _access;
    private readonly string _store;
    private bool _isDisposed;

    /// <summary>Creates a reader. It contacts no source.</summary>
    /// <exception cref="ArgumentException">There is no mount, or mounts conflict.</exception>
    public FederatedReader(Action<FederationOptions> configure)
        : this(Configure(configure))
    {
    }

    internal FederatedReader(FederationOptions options)
    {
        if (options.Mounts.Count == 0)
        {
            throw new ArgumentException("The federation has no mounts. Add a source, and mount it at a prefix.");
        }

        if (options.Mounts.Select(mount => mount.FindConflict(options.Mounts)).OfType<string>().FirstOrDefault()
            is { } conflict)
        {
            throw new ArgumentException(conflict);
        }

        _telemetry = new(options.Store);
        _sources = options.Sources.ToDictionary(
            pair => pair.Key, pair => new IsolatedSource(pair.Value, options, _telemetry));
        _telemetry.Observe([.. _sources.Values]);
        Mount[] mounts = [.. options.Mounts.Select(mount => new Mount(
            mount, Array.ConvertAll(mount.Sources, source => _sources[source.Name]), options.HedgeBudget))];
        _mounts = new(mounts);
        _prefixes = [.. mounts.Select(mount => mount.Prefix).Distinct()];
        (_router, _access, _store) = (new(_mounts, options), options.Access, options.Store);
        Probe = new(_router, mounts);
        foreach (IsolatedSource source in _sources.Values)
        {
            (source.Source as WatchCache)?.MayCopy =
                () => mounts.All(mount => !mount.Sources.Contains(source) || _router.MayCopy(mount.Range, source));
        }
    }

    internal string Store => _store;

    internal MountProbe Probe { get; }

    internal IEnumerable<IsolatedSource> Sources => _sources.Values;

    /// <summary>Reads a key. A key outside every mount is absent.</summary>
    public ValueTask<FederatedValue> GetAsync(
        StoreBytes key, FederatedReadOptions options = default, CancellationToken cancellationToken = default) =>
        MeasureGetAsync(key.Memory, options, Authorize(key, options, "get"), cancellationToken);

    /// <summary>Reads keys, and returns them in the same order. They do not share one state.</summary>
    /// <remarks>Without a policy or partial results, a mount of stores gets 128 keys in one request. Other keys are
    /// read 32 at a time.</remarks>
    public async ValueTask<IReadOnlyList<FederatedValue>> MultiGetAsync(
        IReadOnlyList<StoreBytes> keys, FederatedReadOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        StoreRights?[] rights = [.. keys.Select(key => Authorize(key, options, "get"))];
        MountTable.CheckRevision(options.Consistency, keys.SelectMany(key => _mounts.Find(key.Memory)));
        var values = new FederatedValue[keys.Count];
        ParallelOptions parallel =
            new() { MaxDegreeOfParallelism = MultiGetConcurrency, CancellationToken = cancellationToken };
        IEnumerable<(Mount? Mount, int[] Indexes)> parts = Enumerable.Range(0, keys.Count)
            .GroupBy(i => BatchMountOf(keys[i].Memory, options))
            .SelectMany(group => group.Chunk(group.Key is null ? 1 : keys.Count).Select(part => (group.Key, part)));
        await Parallel.ForEachAsync(parts, parallel, ReadPartAsync).ConfigureAwait(false);
        return values;

        async ValueTask ReadPartAsync((Mount? Mount, int[] Indexes) part, CancellationToken token)
        {
            foreach (int[] batch in part.Indexes.Chunk(MaxBatchKeys))
            {
                FederatedValue[] read = batch is [int only]
                    ? [await MeasureGetAsync(keys[only].Memory, options, rights[only], token).ConfigureAwait(false)]
                    : await MeasureBatchAsync(part.Mount!, [.. batch.Select(i => keys[i].Memory)], options, token)
                        .ConfigureAwait(false);
                for (int i = 0; i < batch.Length; i++)
                {
                    values[batch[i]] = read[i];
                }
            }
        }
    }

    /// <summary>Reads one page of a range, or counts the range. Keys that the policy hides are left out.</summary>
    /// <param name="query">The range, direction and page size. A page also ends at 3 MiB.</param>
    /// <param name="options">The level, the caller and what may be missing.</param>
    /// <param name="resumeToken">The token of the previous page; null or empty to start.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="ArgumentException">The token is damaged, or is from another range or direction.</exception>
    public ValueTask<FederatedPage> ScanPageAsync(
        RangeQuery query, FederatedReadOptions options = default, string? resumeToken = null,
        CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        ArgumentNullException.ThrowIfNull(query);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(query.Limit);
        StoreRights? rights = _access?.DemandAny(
            options.Principal ?? Principal.Anonymous, AccessRights.Read, _store, query.Range, "scan");
        return _telemetry.Requests.Run(
            "federated_scan", FederationTelemetry.LevelOf(options),
            (scan: new PageScan(_router, query, options, rights), _mounts, resumeToken, token: cancellationToken),
            static call => call.scan.ReadAsync(
                call._mounts, call.resumeToken is "" ? null : call.resumeToken, call.token),
            static page => FederationTelemetry.OutcomeOf(page.Coverage));
    }

    /// <summary>Streams the pages of a range. Each page is built on demand, under the policy of that moment.</summary>
    /// <inheritdoc cref="ScanPageAsync"/>
    public async IAsyncEnumerable<FederatedPage> ScanPagesAsync(
        RangeQuery query, FederatedReadOptions options = default, string? resumeToken = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        (ScanScope scope, RangeQuery next) = (new(), query);
        await using (scope.ConfigureAwait(false))
        {
            for (bool isFirst = true; isFirst || resumeToken is not null; isFirst = false)
            {
                options = options with { Consistency = options.Consistency.Within(isFirst ? null : scope) };
                FederatedPage page =
                    await ScanPageAsync(next, options, resumeToken, cancellationToken).ConfigureAwait(false);
                (resumeToken, next) = (page.ResumeToken, query with { Limit = PageScan.LimitAfter(page, query.Limit) });
                yield return page;
            }
        }
    }

    /// <summary>Streams all keys of a range in ascending order.</summary>
    /// <exception cref="ArgumentException">The options allow partial results.</exception>
    public IAsyncEnumerable<KeyValueItem> ScanAsync(
        KeyRange range, FederatedReadOptions options = default, CancellationToken cancellationToken = default) =>
        options.Partial == PartialResults.Fail
            ? ScanPagesAsync(new(range), options, null, cancellationToken).SelectMany(page => page.Items)
            : throw new ArgumentException(
                "ScanAsync cannot report missing ranges. Use ScanPagesAsync for partial results.", nameof(options));

    /// <summary>Plans the read of a key without executing it: one plan per mount that owns the key.</summary>
    public IReadOnlyList<ReadPlan> Explain(StoreBytes key, FederatedReadOptions options = default)
    {
        Authorize(key, options, "explain");
        return PlansOf(key.Memory, options);
    }

    /// <summary>Gets a view for the string and JSON helpers. It never returns partial results.</summary>
    public IKeyValueReader AsReader(Principal? principal = null) => new PlainReader(this, principal);

    /// <summary>Gets the items under a prefix as a read-only collection. It never returns partial results.</summary>
    /// <remarks>A column matches the member that has its name without underscores, in any case. A member without a
    /// column fails the read with <see cref="System.Text.Json.JsonException"/>, unless it has <c>[JsonIgnore]</c> or
    /// its constructor parameter has a default value. Writes, watches and indexes throw
    /// <see cref="NotSupportedException"/>. The items of one call do not share one state. A get throws
    /// <see cref="FederatedReadException"/> for an item that its source skips or may hide.</remarks>
    /// <param name="prefix">The start of the federated keys, usually that of a mount.</param>
    /// <param name="options">The level and the serializer's options.</param>
    /// <param name="principal">The caller, if the reader has a policy.</param>
    /// <exception cref="ArgumentException">No mount has keys with the prefix.</exception>
    public JsonCollection<T> AsCollection<T>(
        string prefix, JsonCollectionOptions? options = null, Principal? principal = null)
    {
        JsonCollection<T> collection = new(new FederatedStore(this, principal), prefix, options ?? new());
        return _mounts.Split(KeyRange.Prefix(prefix)).Any() ? collection : throw new ArgumentException(
            $"No mount covers the prefix '{prefix}', so the collection of {typeof(T).Name} would always be empty. "
                + $"The mounts have the prefixes '{string.Join("', '", _prefixes)}'.",
            nameof(prefix));
    }

    /// <summary>Disposes the sources.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true))
        {
            _telemetry.Dispose();
            await Task.WhenAll(_sources.Values.Select(source => source.DisposeAsync().AsTask())).ConfigureAwait(false);
        }
    }

    /// <summary>As <see cref="Explain"/>, for an operator who need not be allowed to read the key.</summary>
    internal ReadPlan[] PlansOf(ReadOnlyMemory<byte> key, FederatedReadOptions options) =>
        Array.ConvertAll(_mounts.Find(key), mount => _router.Explain(ReadOf(mount, key, options)));

    private static FederationOptions Configure(Action<FederationOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        FederationOptions options = new();
        configure(options);
        return options;
    }

    private static MountRead ReadOf(Mount mount, ReadOnlyMemory<byte> key, FederatedReadOptions options) =>
        new(mount, KeyRange.Key(key), new(mount.ToSource(key), null, options.Principal), options);

    private StoreRights? Authorize(StoreBytes key, FederatedReadOptions options, string operation)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        return key.Memory.IsEmpty ? throw new ArgumentException("The key is empty.", nameof(key)) : _access?.DemandKey(
            options.Principal ?? Principal.Anonymous, AccessRights.Read, _store, key.Memory.Span, operation);
    }

    private ValueTask<FederatedValue> MeasureGetAsync(
        ReadOnlyMemory<byte> key, FederatedReadOptions options, StoreRights? rights, CancellationToken token) =>
        _telemetry.Requests.Run(
            "federated_get", FederationTelemetry.LevelOf(options), (reader: this, key, options, rights, token),
            static call => call.reader.ReadAsync(call.key, call.options, call.rights, call.token),
            static value => FederationTelemetry.OutcomeOf(value.Coverage));

    // Keys share a request only if they share its plan and its failure. A store's client combines concurrent gets,
    // whereas each get of a database takes a connection.
    private Mount? BatchMountOf(ReadOnlyMemory<byte> key, FederatedReadOptions options) =>
        _access is null && options.Partial == PartialResults.Fail && _mounts.Find(key) is [var mount]
        && key.Length > mount.Range.From.Length && Array.TrueForAll(mount.Sources, each => each.Source is StoreSource)
            ? mount
            : null;

    private ValueTask<FederatedValue[]> MeasureBatchAsync(
        Mount mount, ReadOnlyMemory<byte>[] keys, FederatedReadOptions options, CancellationToken token) =>
        _telemetry.Requests.Run(
            "federated_get", FederationTelemetry.LevelOf(options), (reader: this, mount, keys, options, token),
            static call => call.reader.ReadBatchAsync(call.mount, call.keys, call.options, call.token),
            static values => FederationTelemetry.OutcomeOf(values[0].Coverage));

    private async ValueTask<FederatedValue[]> ReadBatchAsync(
        Mount mount, ReadOnlyMemory<byte>[] keys, FederatedReadOptions options, CancellationToken token)
    {
        SourceRequest request = new(default, null, options.Principal) { Keys = Array.ConvertAll(keys, mount.ToSource) };
        MountRead read = new(mount, mount.Range, request, options);
        Attempt attempt = (await _router.ReadAsync(read, token).ConfigureAwait(false)).Attempt!;
        return
        [
            .. keys.Zip(attempt.Response!.Results, (key, result) => new FederatedValue(
                result, new([Router.Served(read with { Range = KeyRange.Key(key) }, attempt, result, null)]))),
        ];
    }

    private async ValueTask<FederatedValue> ReadAsync(
        ReadOnlyMemory<byte> key, FederatedReadOptions options, StoreRights? rights,
        CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Mount[] mounts = _mounts.Find(key);
        MountTable.CheckRevision(options.Consistency, mounts);
        List<CoverageEntry> entries = new(mounts.Length);
        KeyValueReadResult result = new() { Level = options.Consistency.Level };
        string? omission = null;
        for (int i = 0; i < mounts.Length && !result.Found; i++)
        {
            // No source has an empty key, which is what the bare prefix can become.
            if (ReadOf(mounts[i], key, options) is { Request.Key.IsEmpty: false } read)
            {
                MountResult served = await _router.ReadAsync(read, cancellationToken).ConfigureAwait(false);
                entries.Add(served.Coverage);
                result = served.Attempt?.Response?.Header ?? result;
                omission ??= result.Omission;
            }
        }

        CoverageMap coverage = new(entries);
        if (entries.Count > 1)
        {
            result = result with
            {
                Level = coverage.WeakestLevel ?? result.Level,
                Staleness = coverage.Staleness,
                Omission = result.Found ? null : omission,
            };
        }

        if (result.Found && rights?.Masks(key.Span) == true)
        {
            result = result with { Value = rights.Mask(key.Span, result.Value), Table = null };
        }

        return new(result, coverage);
    }
}
