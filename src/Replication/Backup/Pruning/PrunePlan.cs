using Replication.Backup.Format;

namespace Replication.Backup.Pruning;

/// <summary>Decides which backups of a location stay. Pure.</summary>
internal sealed class PrunePlan
{
    private readonly BackupEntry[] _newestFirst;
    private readonly PrunePolicy _policy;
    private readonly Dictionary<int, string> _kept = [];
    private readonly Dictionary<int, TimeSpan> _ages = [];
    private readonly List<BackupEntry> _lastCopies = [];

    public PrunePlan(IEnumerable<BackupEntry> entries, PrunePolicy policy)
    {
        (_newestFirst, _policy) = ([.. entries.OrderByDescending(entry => entry.Number)], policy);
        BackupEntry[] own =
            [.. BackupEntry.Rank(_newestFirst.Where(entry => entry.Manifest is { } backup && policy.IsOwn(backup)))];
        BackupEntry[] good = Array.FindAll(own, entry => entry.IsGood);
        if (good is not [BackupEntry last, ..])
        {
            Keep(_newestFirst, "there is no good backup");
            return;
        }

        DateTimeOffset origin = last.Manifest!.CreatedAt < policy.Now ? last.Manifest.CreatedAt : policy.Now;
        MeasureAges(last, origin);
        KeepLastCopies(own, last);
        Keep(good.Take(policy.Keep.Last), $"last {policy.Keep.Last}");
        Keep(own.Where(entry => _ages[entry.Number] < policy.Keep.Within), "recent");
        KeepPeriods(good, policy.Keep.Daily, "daily", day => day.DayNumber);
        KeepPeriods(good, policy.Keep.Weekly, "weekly", day => day.DayNumber / 7);
        KeepPeriods(good, policy.Keep.Monthly, "monthly", day => (day.Year * 12) + day.Month);
        Keep(own.Where(entry => !entry.IsGood && entry.Number > last.Number), "newer than the last good backup");
        Keep(_newestFirst.Where(entry => entry.Manifest is { } backup && !policy.IsOwn(backup)), "another owner");
        KeepUnknown(origin);

        // Writers count on from the highest number, and a number must not come back as another backup.
        Keep([_newestFirst[0]], "highest number");
        foreach (BackupEntry entry in _newestFirst)
        {
            if (_kept.ContainsKey(entry.Number) && entry.Parent is { } parent)
            {
                Keep([parent], $"backup {entry.Number} builds on it");
            }
        }
    }

    /// <summary>Gets the backups that must prove intact, with their chains, before anything is deleted.</summary>
    public IReadOnlyList<BackupEntry> LastCopies => _lastCopies;

    /// <summary>Gets the numbers to delete, in order. An increment goes before its base, so that stopping at any
    /// point leaves whole chains.</summary>
    public IEnumerable<int> Deletions =>
        _newestFirst.Select(entry => entry.Number).Where(number => !_kept.ContainsKey(number));

    public IReadOnlyList<PruneDecision> Describe() =>
    [
        .. BackupEntry.Rank(_newestFirst).Reverse().Select(entry => _kept.TryGetValue(entry.Number, out string? reason)
            ? new PruneDecision(entry.ToListed(), IsKept: true, reason)
            : new(entry.ToListed(), IsKept: false, entry.Manifest is null ? "abandoned" : "no rule keeps it")),
    ];

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private void Keep(IEnumerable<BackupEntry> entries, string reason)
    {
        foreach (BackupEntry entry in entries)
        {
            _kept.TryAdd(entry.Number, reason);
        }
    }

    // Ages count back from the last good backup, so nothing expires while backups fail. Clocks can be wrong, so a
    // backup gets the lower of two measures: its distance from that backup, and the sum of the gaps up to it.
    private void MeasureAges(BackupEntry last, DateTimeOffset origin)
    {
        (DateTimeOffset later, TimeSpan gaps) = (origin, TimeSpan.Zero);
        foreach (BackupEntry entry in _newestFirst.Where(entry => entry.Manifest is not null))
        {
            DateTimeOffset time = entry.Number < last.Number ? entry.Manifest!.CreatedAt : origin;
            if (time <= origin)
            {
                gaps += time < later ? Min(later - time, _policy.MaxGap) : TimeSpan.Zero;
                later = time;
            }

            _ages[entry.Number] = time <= origin ? Min(origin - time, gaps) : gaps;
        }
    }

    private void KeepLastCopies(BackupEntry[] ranked, BackupEntry last)
    {
        Keep([last], "last good backup");
        _lastCopies.Add(last);
        var groups = ranked.SelectMany(entry => entry.Groups, (entry, state) => (Entry: entry, State: state))
            .GroupBy(copy => (copy.State.Name, Lineage: BackupEntry.LineageOf(copy.State)));
        foreach (var copies in groups)
        {
            GroupState group = copies.First().State;
            GroupState? current = last.Manifest!.Find(group.Name)?.State;
            bool isMissing = current is null || BackupEntry.LineageOf(current) != copies.Key.Lineage;

            // A copy from before the group had a history id belongs to the group of that name.
            bool isReplaced = current is not null && BackupEntry.HistoryOf(group) == 0;
            if (isMissing && (isReplaced || _policy.MayDrop(group)))
            {
                continue;
            }

            var good = copies.Where(copy => copy.Entry.IsGood).ToList();
            if (good.Count == 0)
            {
                Keep(copies.Select(copy => copy.Entry), $"there is no good backup of '{group.Store}'");
                continue;
            }

            // The copy that a restore takes is usually also the one that is furthest ahead.
            BackupEntry furthest = good.MaxBy(copy =>
                (BackupEntry.EpochOf(copy.State), copy.State.Origin?.Revision ?? copy.State.Revision)).Entry;
            Keep([good[0].Entry, furthest], $"last good backup of '{group.Store}'");
            _lastCopies.AddRange([good[0].Entry, furthest]);
        }
    }

    // The first backup of a period is the most likely to be a full one, which keeps no others.
    private void KeepPeriods(BackupEntry[] ranked, int count, string reason, Func<DateOnly, int> periodOf) => Keep(
        ranked.Where(entry => !entry.IsSuperseded)
            .GroupBy(entry => periodOf(DateOnly.FromDateTime(entry.Manifest!.CreatedAt.UtcDateTime)))
            .Take(count).Select(period => period.Last()),
        reason);

    // Without a manifest, the base is unknown: it is whichever backup was the latest when the writer started. A running
    // writer saw every settled backup, but may not have seen the later ones, even those with lower numbers.
    private void KeepUnknown(DateTimeOffset now)
    {
        int settled = Array.Find(_newestFirst, IsSettled)?.Number ?? 0;
        (int? dependent, BackupEntry? next) = (null, null);
        foreach (BackupEntry entry in _newestFirst)
        {
            if (entry.State == BackupState.Unreadable)
            {
                Keep([entry], "unreadable");
                dependent = entry.Number;
            }
            else if (entry.State == BackupState.Incomplete && entry.Number > settled)
            {
                // It has no time of its own, so the next backup must live long enough to settle.
                Keep([entry], "may still be running");
                Keep(next is null ? [] : [next], $"tells the age of backup {entry.Number}");
                dependent = entry.Number;
            }
            else if (dependent is not null && entry is { Manifest: not null, IsSuperseded: false })
            {
                Keep([entry], $"backup {dependent} may build on it");
                dependent = IsSettled(entry) ? null : dependent;
            }

            next = entry.Manifest?.CreatedAt <= now ? entry : next;
        }

        bool IsSettled(BackupEntry entry) => now - entry.Manifest?.CreatedAt > BackupLocation.MaxWriteTime;
    }
}
