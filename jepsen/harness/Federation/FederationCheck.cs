using System.Text.Json;
using Replication;
using Replication.Federation;
using Replication.Testing.Checkers;

namespace Harness.Federation;

/// <summary>Checks federated reads against the owners' histories, and the readers' traffic against the residency
/// rules. jepsen/federation.md lists the rules and operations.</summary>
internal sealed class FederationCheck
{
    private readonly ILookup<string, Operation> _ok;
    private readonly Dictionary<string, OwnerHistory> _owners;
    private readonly Read[] _reads;
    private readonly ILookup<string, (long Completed, long Revision)> _linearizable;

    private FederationCheck(History history)
    {
        _ok = history.Operations.Where(each => each.Outcome == HistoryEventType.Ok).ToLookup(each => each.F);
        _owners = MountSpec.Regions.ToDictionary(region => region, region => new OwnerHistory(
            _ok["feed"].LastOrDefault(feed => feed.Key.Text == region)?.Result
                ?? throw new FormatException($"There is no feed of {region}."),
            _ok["write"].Where(write => MountSpec.Of(write.Key.Text).Owner == region)));
        _reads =
        [
            .. _ok["read"].Select(read => new Read(
                read, ReadRecords.Decode<ReadRequest>(read.Argument),
                read.Result.IsNull ? null : ReadRecords.Decode<ReadResponse>(read.Result))),
        ];
        _linearizable = Parts.Where(each => each.Part.Level == ReadLevel.Linearizable).ToLookup(
            each => MountSpec.Of(each.Part.From).Owner, each => (each.Read.Source.CompletionIndex, each.Part.Revision));
    }

    private IEnumerable<(Read Read, ReadPart Part)> Parts =>
        _reads.SelectMany(read => read.Response?.Coverage ?? [], (read, part) => (read, part));

    public static Verdict Check(History history) => Judge(history, check => check.CheckRules());

    /// <summary>Requires the situations in which a reader could break a rule.</summary>
    public static Verdict Coverage(History history) => Judge(history, check => check.CountCases());

    private static Verdict Judge(History history, Func<FederationCheck, Verdict> judge)
    {
        try
        {
            return judge(new FederationCheck(history));
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException or JsonException)
        {
            return Verdict.Unknown($"The history is incomplete or malformed: {error.Message}");
        }
    }

    internal static bool Contains(string from, string to, string key) =>
        string.CompareOrdinal(from, key) <= 0 && string.CompareOrdinal(key, to) < 0;

    private static (string Reader, string Source, MountSpec Mount) RouteOf(Operation wire) =>
        wire.Key.Items is [var reader, var source, var prefix]
            ? (reader.Text, source.Text, MountSpec.Of(prefix.Text))
            : throw new FormatException($"{wire} needs the key [reader, source, mount].");

    private static string? StatusProblem(Read read, ReadPart part, MountSpec mount) => part.Status switch
    {
        _ when part.IsServed && !mount.Allows(read.Region, part.Region) =>
            $"federation-residency: a reader in {read.Region} got {mount.Prefix} from {part.Region}",
        CoverageStatus.Ok => null,
        CoverageStatus.Denied when mount.Allows(read.Region, mount.Owner) =>
            $"federation-coverage: no rule denies {mount.Prefix}",
        _ when read.Request.Partial < (part.IsServed ? PartialResults.AllowStale
            : mount.IsRequired ? PartialResults.AllowAny : PartialResults.AllowOptional) =>
            $"federation-partial: {mount.Prefix} is {part.Status} despite {read.Request.Partial}",
        _ => null,
    };

    internal static bool Implies(ReadLevel? served, ReadLevel requested) => served == requested || requested switch
    {
        ReadLevel.Snapshot => false,
        ReadLevel.Eventual => served is not null,
        ReadLevel.ConsistentPrefix => served is not (null or ReadLevel.Eventual),
        _ => served == ReadLevel.Linearizable,
    };

    private Verdict CheckRules()
    {
        Operation[] traffic = [.. _ok["wire"].Where(wire => wire.Result.Number > 0)];
        (Operation proof, string? problem) = traffic.Select(wire => (wire, Problem: WireProblem(wire)))
            .Concat(_ok["write"].Select(write => (write, Problem: WriteProblem(write))))
            .Concat(_reads.Select(read => (read.Source, Problem: ReadProblem(read))))
            .FirstOrDefault(each => each.Problem is not null);
        return problem is not null ? Verdict.Invalid($"{problem}.\n  {proof}")
            : MountSpec.All.Except(traffic.Select(wire => RouteOf(wire).Mount)).FirstOrDefault() is { } unseen
                ? Verdict.Unknown($"The taps saw no traffic of {unseen.Prefix}, so they could have missed a leak.")
            : !Parts.Any(each => each.Part.IsServed) ? Verdict.Unknown("No read was served.")
            : Verdict.Valid($"Checked {_reads.Length} reads with {Parts.Count()} ranges. The taps saw "
                + $"{traffic.Sum(wire => wire.Result.Number)} keys and values, none on a forbidden route.");

        static string? WireProblem(Operation wire) =>
            RouteOf(wire) is var (reader, source, mount) && !mount.Allows(reader, source)
                ? $"federation-wire: {mount.Prefix} passed between the reader in {reader} and the cluster in {source}"
                : null;
    }

    private Verdict CountCases()
    {
        int hedged = Parts.Count(each => each.Part.IsHedged);
        int weaker = Parts.Count(each => each.Part.IsServed && each.Read.Request.Earlier.Length == 0
            && !Implies(each.Part.Level, each.Read.Levels().First().Level));
        int withheld = Parts.Count(each => each.Part.Status is CoverageStatus.Missing or CoverageStatus.TimedOut
            && each.Read.Request.Partial == PartialResults.AllowStale && MountSpec.Of(each.Part.From).HasPlacementRule);
        string counts = $"{hedged} ranges came from a hedge and {weaker} from a fallback. {withheld} were left out "
            + "although a forbidden copy existed.";
        return hedged > 0 && weaker > 0 && withheld > 0 ? Verdict.Valid(counts) : Verdict.Unknown(counts);
    }

    private string? WriteProblem(Operation write) =>
        HistoryValue.FromText(OwnerOf(write.Key.Text).ValueAt(write.Key.Text, write.Result.Number)) == write.Argument
            ? null : "federation-data: the owner's feed lacks an acknowledged write";

    private string? ReadProblem(Read read) => read.Response switch
    {
        null => read.Request.Partial == PartialResults.Fail && MountSpec.All.Any(mount =>
            !mount.Allows(read.Region, mount.Owner) && (MountSpec.Of(read.Request.From) == mount
                || Contains(read.Request.From, read.Request.To, mount.Prefix)))
            ? null : "federation-coverage: no rule denies this read",
        { HasMore: true, Items: [] } => "federation-coverage: an empty page is not the last",
        { } response => response.Coverage
            .Select(part => StatusProblem(read, part, MountSpec.Of(part.From)) ?? LevelProblem(read, part))
            .OfType<string>().FirstOrDefault() ?? DataProblem(read.Request, response),
    };

    private string? LevelProblem(Read read, ReadPart part)
    {
        MountSpec mount = MountSpec.Of(part.From);
        OwnerHistory owner = _owners[mount.Owner];
        bool isPinned = part.Level == ReadLevel.Snapshot && part.Revision == read.Request.Earlier.LastOrDefault(
            earlier => earlier.Status == CoverageStatus.Ok && MountSpec.Of(earlier.From) == mount)?.Revision;
        string? problem = part switch
        {
            { IsServed: false } => null,
            _ when part.Revision > owner.LastRevision => "has a revision that the owner never had",
            { Staleness: { } bound } when !IsWithin(bound) => $"is older than its claimed staleness of {bound}",

            // The workload's session includes every acknowledged write.
            { Level: ReadLevel.Linearizable or ReadLevel.Session } when !IsWithin(TimeSpan.Zero) =>
                "lacks an acknowledged write",
            { Level: ReadLevel.Linearizable } when _linearizable[mount.Owner].Any(
                other => other.Completed < read.Source.InvocationIndex && other.Revision > part.Revision) =>
                "is older than an earlier linearizable read",
            { Status: CoverageStatus.Ok } when !isPinned && !read.Levels().Any(Meets) =>
                $"meets none of {read.Request.Levels}",
            _ => null,
        };
        return problem is null ? null
            : $"federation-level: {mount.Prefix} at {part.Level}, revision {part.Revision}, {problem}";

        bool Meets(ReadConsistency level) =>
            Implies(part.Level, level.Level) && (level.MaxStaleness == TimeSpan.Zero || IsWithin(level.MaxStaleness));

        bool IsWithin(TimeSpan bound) => part.Revision
            >= owner.AcknowledgedBefore(read.Source.Invocation.Time!.Value - (long)bound.TotalNanoseconds);
    }

    private string? DataProblem(ReadRequest request, ReadResponse response)
    {
        ReadRequest page = response.HasMore ? request.SplitAfter(response.Items[^1].Key).Passed : request;
        List<ReadItem> expected = [];
        foreach (string key in request.Reverse ? MountSpec.AllKeys.Reverse() : MountSpec.AllKeys)
        {
            ReadPart[] parts = Array.FindAll(response.Coverage, part => Contains(part.From, part.To, key));
            if (parts.Length != (Contains(page.From, page.To, key) ? 1 : 0)
                || parts.Any(part => MountSpec.Of(part.From) != MountSpec.Of(key)))
            {
                return $"federation-coverage: {key} is in {parts.Length} ranges, or in one of another mount";
            }

            if (parts is [{ IsServed: true } served] && OwnerOf(key).ValueAt(key, served.Revision) is { } value)
            {
                expected.Add(new(key, value));
            }
        }

        return expected.SequenceEqual(response.Items) ? null
            : $"federation-data: the claimed revisions hold [{string.Join(", ", expected.Select(item => item.Value))}]";
    }

    private OwnerHistory OwnerOf(string key) => _owners[MountSpec.Of(key).Owner];

    private sealed record Read(Operation Source, ReadRequest Request, ReadResponse? Response)
    {
        public string Region => Source.Key.Text;

        public IEnumerable<ReadConsistency> Levels() => Request.Levels.Split(',').Select(ReadConsistency.Parse);
    }
}
