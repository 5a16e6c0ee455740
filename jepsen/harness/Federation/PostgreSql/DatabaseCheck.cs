using System.Globalization;
using System.Text.Json;
using Replication;
using Replication.Federation;
using Replication.Testing.Checkers;

namespace Harness.Federation.PostgreSql;

/// <summary>Checks a gateway's reads of PostgreSQL against the writes, which are numbered and do not overlap.
/// jepsen/federation.md lists the rules.</summary>
internal sealed class DatabaseCheck
{
    public const string Write = "pg-write", Read = "pg-read", Recover = "pg-recover";

    private readonly Operation[] _recoveries;
    private readonly (long Time, long Number)[] _begun, _acknowledged;
    private readonly GatewayRead[] _reads;

    private DatabaseCheck(History history)
    {
        ILookup<string, Operation> all = history.Operations.ToLookup(each => each.F);
        _recoveries = [.. all[Recover].Where(IsOk)];
        _begun = [.. all[Write].Select(write => (write.Invocation.Time!.Value, write.Argument.Number))];
        _acknowledged = [.. all[Write].Where(IsOk).Select(ok => (ok.Completion!.Time!.Value, ok.Argument.Number))];
        _reads =
        [
            .. all[Read].Where(IsOk).Select(read => new GatewayRead(
                read, ReadRecords.Decode<ReadRequest>(read.Argument), ReadRecords.Decode<ReadResponse>(read.Result))),
        ];

        static bool IsOk(Operation operation) => operation.Outcome == HistoryEventType.Ok;
    }

    public static TimeSpan RecoveryLimit { get; } = TimeSpan.FromSeconds(20);

    private IEnumerable<(GatewayRead Read, ReadPart Part)> Parts =>
        _reads.SelectMany(read => read.Response.Coverage, (read, part) => (read, part));

    public static bool AppliesTo(History history) => history.Operations.Any(each => each.F is Write or Read or Recover);

    public static Verdict Check(History history) => Judge(history, check => check.CheckRules());

    /// <summary>Requires the situations in which a standby could understate its staleness.</summary>
    public static Verdict Coverage(History history) => Judge(history, check => check.CountCases());

    private static Verdict Judge(History history, Func<DatabaseCheck, Verdict> judge)
    {
        try
        {
            return judge(new DatabaseCheck(history));
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException or JsonException)
        {
            return Verdict.Unknown($"The history is incomplete or malformed: {error.Message}");
        }
    }

    private static long LastBefore((long Time, long Number)[] writes, long time) =>
        ~Array.BinarySearch(writes, (time, long.MinValue)) is > 0 and int count ? writes[count - 1].Number : 0;

    private static TimeSpan DurationOf(Operation operation) =>
        TimeSpan.FromTicks((operation.Completion!.Time!.Value - operation.Invocation.Time!.Value) / 100);

    private static string? RecoveryProblem(Operation recovery) =>
        !recovery.Result.IsNull ? $"postgresql-recovery: after {recovery.Key.Text}, {recovery.Result.Text}"
        : DurationOf(recovery) > RecoveryLimit ? string.Create(
            CultureInfo.InvariantCulture,
            $"postgresql-recovery: after {recovery.Key.Text}, it took {DurationOf(recovery).TotalSeconds:f1} s")
        : null;

    private static string? CoverageProblem(GatewayRead read)
    {
        (ReadItem[] items, ReadPart[] parts, bool hasMore) = read.Response;
        if (hasMore && items is [])
        {
            return "postgresql-coverage: an empty page is not the last";
        }

        ReadRequest page = hasMore ? read.Request.SplitAfter(items[^1].Key).Passed : read.Request;
        foreach (string key in DatabaseMount.AllKeys)
        {
            ReadPart[] covering = Array.FindAll(parts, part => Contains(part, key));
            if (covering.Length != (FederationCheck.Contains(page.From, page.To, key) ? 1 : 0)
                || covering.Any(part => DatabaseMount.Of(part.From) != DatabaseMount.Of(key)))
            {
                return $"postgresql-coverage: {key} is in {covering.Length} ranges, or in one of another mount";
            }
        }

        return items.SequenceEqual(parts.Where(part => part.IsServed).SelectMany(read.ItemsOf)) ? null
            : "postgresql-coverage: an item is out of order, or in no range that was served";
    }

    private static string? StatusProblem(GatewayRead read, ReadPart part) => part.Status switch
    {
        CoverageStatus.Ok => null,
        CoverageStatus.Denied or CoverageStatus.Filtered => $"postgresql-coverage: no rule hides {part.From}",
        _ when read.Request.Partial < (part.IsServed ? PartialResults.AllowStale
            : DatabaseMount.Of(part.From).IsRequired ? PartialResults.AllowAny : PartialResults.AllowOptional) =>
            $"postgresql-partial: {part.From} is {part.Status} despite {read.Request.Partial}",
        _ => null,
    };

    private static bool Contains(ReadPart part, string key) => FederationCheck.Contains(part.From, part.To, key);

    private Verdict CheckRules()
    {
        (Operation proof, string? problem) = _reads.Select(read => (read.Source, Problem: ReadProblem(read)))
            .Concat(_recoveries.Select(recovery => (recovery, Problem: RecoveryProblem(recovery))))
            .FirstOrDefault(each => each.Problem is not null);
        return problem is not null ? Verdict.Invalid($"{problem}.\n  {proof}")
            : _acknowledged is [] || !Parts.Any(each => each.Part.IsServed)
                ? Verdict.Unknown("PostgreSQL was not both written and read.")
            : Verdict.Valid(string.Create(
                CultureInfo.InvariantCulture,
                $"Checked {_reads.Length} reads of PostgreSQL with {Parts.Count()} ranges. The longest of "
                + $"{_recoveries.Length} recoveries took "
                + $"{_recoveries.Select(DurationOf).DefaultIfEmpty().Max().TotalSeconds:f1} s."));
    }

    private Verdict CountCases()
    {
        int behind = Parts.Count(each => each.Part is { IsServed: true, Staleness: not null }
            && NewestMatch(each.Read, each.Part) < Owed(each.Read, TimeSpan.FromSeconds(1)));
        int bounded = Parts.Count(each => each.Part.Level == ReadLevel.BoundedStaleness);
        string counts = $"A PostgreSQL standby served {bounded} ranges within a bound. {behind} ranges with a "
            + "staleness lacked a write that was over 1 s old.";
        return behind > 0 && bounded > 0 ? Verdict.Valid(counts) : Verdict.Unknown(counts);
    }

    private string? ReadProblem(GatewayRead read) => CoverageProblem(read) ?? read.Response.Coverage
        .Select(part => StatusProblem(read, part) ?? (part.IsServed ? LevelProblem(read, part) : null))
        .OfType<string>().FirstOrDefault();

    private string? LevelProblem(GatewayRead read, ReadPart part)
    {
        if (NewestMatch(read, part) is not { } write)
        {
            return $"postgresql-data: no write so far left these rows in {part.From}";
        }

        string what = $"{part.From} at {part.Level}, as of write {write},";
        return part switch
        {
            { Staleness: { } claimed } when write < Owed(read, claimed) =>
                $"postgresql-staleness: {what} is older than its claimed staleness of {claimed}",
            { Level: ReadLevel.Linearizable } when write < Owed(read, TimeSpan.Zero) =>
                $"postgresql-level: {what} lacks an acknowledged write",
            { Status: CoverageStatus.Ok } when !read.Request.Levels.Split(',').Select(ReadConsistency.Parse).Any(Meets)
                => $"postgresql-level: {what} meets none of {read.Request.Levels}",
            _ => null,
        };

        bool Meets(ReadConsistency level) => FederationCheck.Implies(part.Level, level.Level)
            && (level.MaxStaleness == TimeSpan.Zero || write >= Owed(read, level.MaxStaleness));
    }

    /// <summary>Gets the oldest write whose state is within a bound.</summary>
    private long Owed(GatewayRead read, TimeSpan bound) =>
        LastBefore(_acknowledged, read.Source.Invocation.Time!.Value - (long)bound.TotalNanoseconds);

    // An absent key fits several writes.
    private long? NewestMatch(GatewayRead read, ReadPart part)
    {
        ReadItem[] items = [.. read.ItemsOf(part)];
        DatabaseMount mount = DatabaseMount.Of(part.From);
        for (long write = LastBefore(_begun, read.Source.Completion!.Time!.Value); write >= 0; write--)
        {
            if (mount.ItemsAt(write).Where(item => Contains(part, item.Key)).SequenceEqual(items))
            {
                return write;
            }
        }

        return null;
    }

    private sealed record GatewayRead(Operation Source, ReadRequest Request, ReadResponse Response)
    {
        public IEnumerable<ReadItem> ItemsOf(ReadPart part) => Response.Items.Where(item => Contains(part, item.Key));
    }
}
