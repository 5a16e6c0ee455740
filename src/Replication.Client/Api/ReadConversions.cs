using Google.Protobuf.Collections;
using Replication.Api.Optimistic;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;

/// <summary>Converts read levels, ranges and items. Invalid input causes an <see cref="ArgumentException"/>.</summary>
internal static class ReadConversions
{
    public const int DefaultLimit = 1000;
    private static readonly ReadOptions NoOptions = new();

    /// <summary>Gets the arguments and fallbacks of a level; null if it has none.</summary>
    public static ReadOptions? OptionsOf(ReadConsistency consistency)
    {
        ReadOptions? options =
            consistency is { IsRecent: true, Revision: 0 } ? new() { Recent = true } : ArgumentsOf(consistency);
        if (consistency.Turn is { } turn)
        {
            (options ??= new()).Turn = new()
            {
                Id = turn.Id,
                Written = { turn.Keys.Where(key => key.Writes).Select(key => key.Name) },
                Read = { turn.Keys.Where(key => !key.Writes).Select(key => key.Name) },
            };
        }

        for (ReadConsistency? next = consistency.Fallback; next is { } level; next = level.Fallback)
        {
            options ??= new();
            options.Fallbacks.Add(new FallbackLevel { Level = (ReadLevel)level.Level, Options = ArgumentsOf(level) });
        }

        return options;
    }

    /// <summary>Gets the level at which a log or a state machine meets a request. They have no revisions.</summary>
    public static ReadLevel BasicLevelOf(ReadConsistency consistency) => consistency switch
    {
        { Level: Replication.ReadLevel.Snapshot } or { Fallback: not null } => throw new ArgumentException(
            "Logs and state machines support neither snapshot reads nor fallbacks.", nameof(consistency)),
        { Level: Replication.ReadLevel.ConsistentPrefix or Replication.ReadLevel.Eventual } =>
            ReadLevel.ConsistentPrefix,
        { Level: Replication.ReadLevel.LeaseLinearizable } => ReadLevel.LeaseLinearizable,
        _ => ReadLevel.Linearizable,
    };

    public static ReadConsistency ConsistencyOf(
        ReadLevel level, ReadOptions? options, bool useDefault, in ReadConsistency standard) =>
        !useDefault ? ConsistencyOf(level, options)
        : level == default && options is null ? standard
        : throw new ArgumentException("The read sets use_default_level and a level or options. Set only one.");

    public static ReadConsistency ConsistencyOf(ReadLevel level, ReadOptions? options)
    {
        options ??= NoOptions;
        ReadConsistency consistency = LevelOf(level, options);
        for (int i = 0; i < options.Fallbacks.Count; i++)
        {
            FallbackLevel next = options.Fallbacks[i];
            consistency = next.Options?.Fallbacks.Count > 0
                ? throw new ArgumentException($"Fallback {i} has fallbacks of its own. Put all levels in one list.")
                : consistency.WithFallback(LevelOf(next.Level, next.Options ?? NoOptions));
        }

        return options.Turn is { } turn ? consistency.InTurn(ClaimOf(turn)) : consistency;
    }

    public static SessionToken TokenOf(RepeatedField<string> texts)
    {
        if (texts.Count > SessionToken.MaxStores)
        {
            throw new ArgumentException(
                $"The request has {texts.Count} session tokens; the limit is {SessionToken.MaxStores}.");
        }

        try
        {
            SessionToken token = SessionToken.Empty;
            for (int i = 0; i < texts.Count; i++)
            {
                token = token.Merge(SessionToken.Parse(texts[i]));
            }

            return token;
        }
        catch (Exception e) when (e is FormatException or InvalidOperationException)
        {
            throw new ArgumentException(e.Message, e);
        }
    }

    public static void Add(this RepeatedField<string> texts, SessionToken? token)
    {
        if (token is { IsEmpty: false })
        {
            texts.Add(token.ToString());
        }
    }

    public static KeySelector ToApi(this KeyRange range) =>
        new() { Start = ApiConversions.Copy(range.From), End = ApiConversions.Copy(range.To) };

    public static KeyRange ToStore(this KeySelector? keys) => keys switch
    {
        null => KeyRange.All,
        { HasKey: false, HasPrefix: false } => new KeyRange(keys.Start.Memory, keys.End.Memory),
        { Start.IsEmpty: true, End.IsEmpty: true } =>
            keys.HasKey ? KeyRange.Key(keys.Key.Memory) : KeyRange.Prefix(keys.Prefix.Memory),
        _ => throw new ArgumentException("The selector has a key or prefix as well as bounds. Give only one of them."),
    };

    public static RangeRead ToApi(this RangeQuery query)
    {
        query.Validate();
        return new RangeRead
        {
            Keys = query.Range.ToApi(),
            Limit = query.Limit,
            Reverse = query.Reverse,
            KeysOnly = query.KeysOnly,
            CountOnly = query.CountOnly,
            WithDeadlines = query.WithDeadlines,
        };
    }

    public static RangeQuery ToStore(this RangeRead query) => new(query.Keys.ToStore())
    {
        Limit = query.Limit == 0 ? DefaultLimit : query.Limit,
        Reverse = query.Reverse,
        KeysOnly = query.KeysOnly,
        CountOnly = query.CountOnly,
        WithDeadlines = query.WithDeadlines,
    };

    public static ScanItem ToApi(this KeyValueItem item) => new()
    {
        Key = ApiConversions.Wrap(item.Key),
        Value = ApiConversions.Wrap(item.Value),
        Version = item.Version.Value,
        CreateRevision = item.CreateRevision,
        ModRevision = item.ModRevision,
        ChangeCount = item.ChangeCount,
        LeaseId = item.LeaseId,
        ExpiresAtUnixMs = item.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
        OwnTtlMs = item.OwnTtlMilliseconds,
        Table = item.Table ?? "",
    };

    public static KeyValueItem ToStore(this ScanItem item) => new()
    {
        Key = item.Key.Memory,
        Value = item.Value.Memory,
        Version = new(item.Version),
        CreateRevision = item.CreateRevision,
        ModRevision = item.ModRevision,
        ChangeCount = item.ChangeCount,
        LeaseId = item.LeaseId,
        LeaseTerm = -Math.Max(item.ExpiresAtUnixMs, item.OwnTtlMs),
        Table = item.Table is "" ? null : item.Table,
    };

    public static KeyValueReadResult ToStore(this GetResponse response) => new()
    {
        Found = response.Found,
        Value = response.Value.Memory,
        Version = new(response.Version),
        Level = (Replication.ReadLevel)response.Header.Level,
        AppliedId = response.Header.Applied.ToLogId(),
        Node = new(response.Header.NodeId),
        CreateRevision = response.CreateRevision,
        ModRevision = response.ModRevision,
        ChangeCount = response.ChangeCount,
        LeaseId = response.LeaseId,
        LeaseTerm = -response.ExpiresAtUnixMs,
        Table = response.Table is "" ? null : response.Table,
        Omission = response.Found ? null : OmissionOf(response.Coverage),
        IsFromGateway = response.Coverage.Count > 0,
        Position = response.Header.Position,
        Staleness = response.Header.Staleness,
    };

    public static KeyValuePage ToStore(this ScanResponse response) => new()
    {
        Items = response.Items.Map(ToStore),
        HasMore = response.HasMore,
        Count = response.Count,
        IsFiltered = response.Filtered,
        IsFromGateway = response.Coverage.Count > 0,
        Omission = OmissionOf(response.Coverage),
        Level = (Replication.ReadLevel)response.Header.Level,
        Node = new(response.Header.NodeId),
        Position = response.Header.Position,
        Staleness = response.Header.Staleness,
    };

    private static string? OmissionOf(RepeatedField<RangeCoverage> coverage) => coverage.Count == 0 ? null
        : coverage.FirstOrDefault(part => part.Status == RangeCoverage.Types.Status.Filtered)?.Reason;

    private static TurnClaim ClaimOf(KeyTurn turn) =>
        turn.Id != 0 && turn.Written.Count + turn.Read.Count <= TurnClaim.MaxKeys
            ? new(turn.Id, [.. turn.Written.Union(turn.Read).Select(key => (key, turn.Written.Contains(key)))])
            : throw new ArgumentException($"A turn needs an id other than 0, and at most {TurnClaim.MaxKeys} keys.");

    private static ReadOptions? ArgumentsOf(ReadConsistency level) =>
        level.Level is not (Replication.ReadLevel.Session or Replication.ReadLevel.BoundedStaleness
            or Replication.ReadLevel.Snapshot)
            ? null
            : new()
            {
                SessionTokens = { level.Token },
                MaxStalenessMs = level.MaxStaleness.TotalMilliseconds,
                Revision = level.Revision,
                HistoryId = level.HistoryId,
                Timestamp = level.Timestamp.Value,
            };

    private static ReadConsistency LevelOf(ReadLevel level, ReadOptions options) =>
        (level, options.SessionTokens.Count, options.MaxStalenessMs, options.Revision | options.HistoryId,
            options.Timestamp) switch
        {
            (ReadLevel.ConsistentPrefix, 0, 0, 0, 0) when options.Recent => ReadConsistency.Unconfirmed,
            (_, 0, 0, 0, 0) when level.ToStore() is { } plain => plain,
            (ReadLevel.Eventual, 0, 0, 0, 0) => ReadConsistency.Eventual,
            (ReadLevel.Session, _, 0, 0, 0) => ReadConsistency.Session(TokenOf(options.SessionTokens)),
            (ReadLevel.BoundedStaleness, 0, > 0 and var bound, 0, 0) =>
                ReadConsistency.BoundedStaleness(Durations.FromMs(bound)),
            (ReadLevel.Snapshot, 0, > 0 and var bound, 0, 0) => ReadConsistency.SnapshotNewest(Durations.FromMs(bound)),
            (ReadLevel.Snapshot, 0, 0, > 0, 0) => ReadConsistency.Snapshot(options.Revision, options.HistoryId),
            (ReadLevel.Snapshot, 0, 0, 0, > 0) => ReadConsistency.Snapshot(timestamp: new(options.Timestamp)),
            _ => throw new ArgumentException(Enum.IsDefined(level)
                ? $"The read options do not fit level {level}. Session takes session_tokens, BoundedStaleness needs a "
                    + "positive max_staleness_ms, and Snapshot needs one positive revision, timestamp or "
                    + "max_staleness_ms. Other levels take none of these."
                : $"Read level {(int)level} is not supported by this node."),
        };
}
