using System.Collections.Concurrent;
using Harness.Operations;
using Replication;

namespace Harness.Disasters.Clients;

/// <summary>What the customers were told, and what the current step may lose. Any thread adds writes, and one checks.
/// </summary>
internal sealed class OrderLedger
{
    private const string Check = "orders";

    private readonly ConcurrentQueue<Write> _writes = [];
    private readonly List<(Func<Write, bool> Covers, bool NeedsReport)> _allowances = [];
    private readonly List<(DateTimeOffset From, DateTimeOffset To)> _restores = [];
    private readonly HashSet<string> _lost = [], _reported = [];
    private readonly List<Write> _unreported = [];
    private int _inReports, _withDisks;

    public IReadOnlyCollection<Write> Writes => _writes;

    /// <summary>Gets the stores of later deploys that have acknowledged a write.</summary>
    public IEnumerable<string> Stores => _writes.Where(write => write.IsAcknowledged)
        .Select(write => ShopData.AddedStoreOf(write.Fact)).OfType<string>().Distinct();

    /// <summary>Gets the facts that the current step has lost, and that a report must list.</summary>
    public IEnumerable<string> Missed => _unreported.Select(write => write.Fact);

    public void Add(Write write) => _writes.Enqueue(write);

    /// <summary>Gets when a region's last acknowledged write began.</summary>
    public DateTimeOffset LastOrderIn(string region) => _writes
        .Where(write => write.IsAcknowledged && write.Region == region).Select(write => write.Began)
        .Append(DateTimeOffset.UnixEpoch).Max();

    /// <summary>Lets the current step lose some acknowledged writes.</summary>
    /// <param name="covers">Selects them.</param>
    /// <param name="needsReport">Whether a failback must list them before the step ends.</param>
    public void AllowLoss(Func<Write, bool> covers, bool needsReport) => _allowances.Add((covers, needsReport));

    /// <summary>Lets a restore lose the writes from a time until now, and keep their events.</summary>
    public void AllowRestore(DateTimeOffset from)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        _restores.Add((from, now));
        AllowLoss(write => write.Ended >= from && write.Began <= now, needsReport: false);
    }

    /// <summary>Lists the facts whose events a restore may have kept without them.</summary>
    public IEnumerable<string> ExtraEvents() => _writes
        .Where(write => _restores.Exists(lost => write.Ended >= lost.From && write.Began <= lost.To))
        .Select(write => write.Fact);

    public void AddReported(IEnumerable<string> facts) => _reported.UnionWith(facts);

    /// <summary>Withdraws the excuse of the lost writes that are back.</summary>
    public void NoteImported(IEnumerable<string> present) => _lost.ExceptWith(present);

    /// <summary>Compares the outcomes with the primary's data. An allowed loss is not missed again.</summary>
    /// <param name="present">The facts that the data shows.</param>
    /// <param name="asOf">A time before it was read.</param>
    public void Compare(IReadOnlySet<string> present, DateTimeOffset asOf)
    {
        if (_writes.FirstOrDefault(each => each.Outcome == WriteOutcome.Rejected && present.Contains(each.Fact))
            is { } refused)
        {
            throw new ViolationException(Check, $"The primary has {refused}, which was refused: {refused.Detail}");
        }

        List<Write> missing = [];
        foreach (Write write in _writes.Where(each =>
            each.IsAcknowledged && each.Ended < asOf && !present.Contains(each.Fact) && !_lost.Contains(each.Fact)))
        {
            int allowance = _allowances.FindIndex(each => each.Covers(write));
            if (allowance < 0)
            {
                missing.Add(write);
                continue;
            }

            _lost.Add(write.Fact);
            _unreported.AddRange(_allowances[allowance].NeedsReport ? [write] : []);
            _withDisks += _allowances[allowance].NeedsReport ? 0 : 1;
        }

        if (missing is [var first, ..])
        {
            throw new ViolationException(
                Check, $"The primary lacks {missing.Count} acknowledged writes that it must have, first {first}.");
        }
    }

    /// <summary>Ends a step, whose lost writes must be in a report by now.</summary>
    public void Settle()
    {
        _inReports += _unreported.RemoveAll(write => _reported.Contains(write.Fact));
        if (_unreported is [var first, ..])
        {
            throw new ViolationException(
                Check, $"The failback's report lacks {_unreported.Count} lost writes, first {first}.");
        }

        _allowances.Clear();
        _reported.Clear();
    }

    public string Describe() =>
        $"Of {_writes.Count(write => write.IsAcknowledged)} acknowledged writes, "
        + $"{_writes.Count(write => write is { IsAcknowledged: true, IsGeo: true })} were GeoAcked. {_inReports} were "
        + $"lost and reported, and {_withDisks} were lost with their disks.";
}
