using Replication.Backup.Format;

namespace Replication.Backup.Pruning;

/// <summary>Decides which backups of a location stay. Pure.</summary>
internal sealed class PrunePlan
{
    private const string WithHistory = " with history";

    // Shorter pauses, such as weekends, always count in full.
    private static readonly TimeSpan MinJump = TimeSpan.FromDays(4);

    private readonly BackupEntry[] _newestFirst;
    private readonly PrunePolicy _policy;
    private readonly Dictionary<int, string> _kept = [];
    private readonly Dictionary<int, TimeSpan> _ages = [];
    private readonly List<BackupEntry> _lastCopies = [];

    public PrunePlan(IEnumerable<BackupEntry> entries, PrunePolicy policy)
    {
        (_newestFirst, _policy) = ([.. entries.OrderByDescending(entry => entry.Number)], policy);
        BackupEntry[] own = [.. BackupEntry.Rank(_newestFirst.Where(entry => entry.Manifest is { } backup
            && policy.IsOwn(backup) && (backup.Lineage ?? 0) != policy.DropLineage))];
        if (Array.Find(own, entry => entry.IsGood) is not { } last)
        {
            Keep(_newestFirst, "there is no good backup");
            return;
        }

        foreach (IEnumerable<BackupEntry> lineage in own.GroupBy(entry => entry.Manifest!.Lineage))
        {
            string[] apart = policy.SeparatesKeys && lineage.FirstOrDefault(entry => entry.IsGood)?.Manifest
                is { Encryption: not null, OtherKeys: { } others } ? others : [];
            foreach (IGrouping<string?, BackupEntry> set in
                lineage.GroupBy(entry => Array.Find(apart, key => key == entry.Manifest!.Encryption?.KeyId)))
            {
                Keep(set.Where(entry => set.Key is not null && entry.IsGood).Take(1), $"last under key {set.Key}");
                ApplyRules([.. set]);
            }
        }

        Keep(_newestFirst.Where(entry => entry.Manifest is { } backup && !policy.IsOwn(backup)), "another owner");
        KeepUnreadable();
        KeepUnknown(OriginOf(last));

        // Writers count on from the highest number, and a number must not come back as another backup.
        Keep([_newestFirst[0]], "highest number");
        foreach (BackupEntry entry in _newestFirst)
        {
            if (_kept.ContainsKey(entry.Number) && entry.Parent is { } parent)
            {
                Keep([parent], $"backup {entry.Number} builds on it");
            }

            foreach (string store in _kept.ContainsKey(entry.Number) ? entry.Manifest?.Missing ?? [] : [])
            {
                IEnumerable<BackupEntry> copies = own.Where(older => older.Number < entry.Number && older.IsGood
                    && older.Manifest!.Lineage == entry.Manifest!.Lineage && !older.Manifest.Lacks(store)
                    && older.Groups.Any(group => group.Store == store));
                Keep(copies.Take(1), $"backup {entry.Number} lacks '{store}'");
            }
        }
    }

    /// <summary>Gets the backups that must prove intact, with their chains, before anything is deleted.</summary>
    public IReadOnlyList<BackupEntry> LastCopies => _lastCopies;

    /// <summary>Gets the numbers to delete, in order. An increment goes before its base, so that stopping at any
    /// point leaves whole chains.</summary>
    public IEnumerable<int> Deletions => Deleted.Select(entry => entry.Number);

    public IEnumerable<BackupEntry> Deleted => _newestFirst.Where(entry => !_kept.ContainsKey(entry.Number));

    public IReadOnlyList<PruneDecision> Describe() =>
    [
        .. BackupEntry.Rank(_newestFirst).Reverse().Select(entry => _kept.TryGetValue(entry.Number, out string? reason)
            ? new PruneDecision(entry.ToListed(), IsKept: true, reason)
            : new(entry.ToListed(), IsKept: false, entry.Manifest is null ? "abandoned" : "no rule keeps it")),
    ];

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private static TimeSpan UsualGap(BackupEntry[] newestFirst) => newestFirst
        .Zip(newestFirst.Skip(1), (later, earlier) => (later.Manifest!.TakenAt - earlier.Manifest!.TakenAt).Duration())
        .Order().ElementAtOrDefault((newestFirst.Length - 2) / 2);

    private DateTimeOffset OriginOf(BackupEntry last) =>
        last.Manifest!.TakenAt < _policy.Now ? last.Manifest.TakenAt : _policy.Now;

    private void ApplyRules(BackupEntry[] ranked)
    {
        BackupEntry[] good = Array.FindAll(ranked, entry => entry.IsGood);
        if (good is not [BackupEntry last, ..])
        {
            Keep(ranked, "its lineage or key has no good backup");
            return;
        }

        MeasureAges(last, OriginOf(last));
        KeepLastCopies(ranked, last);
        Keep(ranked.Where(entry => _ages[entry.Number] < _policy.Keep.Within), "recent");
        KeepCounted(good, "");
        KeepCounted(Array.FindAll(good, entry => !_policy.DropHistory && !entry.Manifest!.OmitsHistory), WithHistory);
        Keep(ranked.Where(entry => !entry.IsGood && entry.Number > last.Number), "newer than the last good backup");
    }

    private void KeepCounted(BackupEntry[] good, string suffix)
    {
        // A partial backup takes the place of no whole one.
        BackupRetention keep = _policy.Keep;
        foreach (BackupEntry[] counted in new[] { good, Array.FindAll(good, entry => entry.Manifest!.Missing is null) })
        {
            Keep(counted.Take(keep.Last), $"last {keep.Last}{suffix}");
            KeepPeriods(counted, keep.Daily, $"daily{suffix}", day => day.DayNumber);
            KeepPeriods(counted, keep.Weekly, $"weekly{suffix}", day => day.DayNumber / 7);
            KeepPeriods(counted, keep.Monthly, $"monthly{suffix}", day => (day.Year * 12) + day.Month);
        }
    }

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
        BackupEntry[] lineage = Array.FindAll(
            _newestFirst, entry => entry.Manifest is { } backup && backup.Lineage == last.Manifest!.Lineage);
        TimeSpan usual = UsualGap(lineage);
        foreach (BackupEntry entry in lineage)
        {
            DateTimeOffset time = entry.Number < last.Number ? entry.Manifest!.TakenAt : origin;
            if (time <= origin)
            {
                TimeSpan gap = time < later ? later - time : TimeSpan.Zero;
                gaps += Min(gap, _policy.MaxGap ?? (gap > MinJump && gap / 4 > usual ? usual : gap));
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
            bool isReplaced = current is not null && group.History == 0;
            if (isMissing && !last.Manifest.Lacks(group.Store) && (isReplaced || _policy.MayDrop(group)))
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
            if (!_policy.DropHistory && good.Find(copy => copy.State.Origin?.Omitted is null).Entry is { } whole)
            {
                Keep([whole], $"last good backup of '{group.Store}'{WithHistory}");
                _lastCopies.Add(whole);
            }
        }
    }

    // The first backup of a period is the most likely to be a full one, which keeps no others.
    private void KeepPeriods(BackupEntry[] ranked, int count, string reason, Func<DateOnly, int> periodOf) => Keep(
        ranked.Where(entry => !entry.IsSuperseded)
            .GroupBy(entry => periodOf(DateOnly.FromDateTime(entry.Manifest!.TakenAt.UtcDateTime)))
            .Take(count).Select(period => period.Last()),
        reason);

    // An unreadable backup may become readable again, and its increments with it. Only its manifest tells its lineage,
    // its base and the groups that it lacks, so it may need any earlier backup.
    private void KeepUnreadable()
    {
        HashSet<int> unreadable = [];
        foreach (BackupEntry entry in Enumerable.Reverse(_newestFirst))
        {
            if (entry.State == BackupState.Unreadable || unreadable.Contains(entry.Parent?.Number ?? -1))
            {
                unreadable.Add(entry.Number);
                Keep([entry], entry.State == BackupState.Unreadable ? "unreadable" : "its base is unreadable");
            }
        }

        if (Array.Find(_newestFirst, entry => entry is { State: BackupState.Unreadable, Manifest: null }) is { } newest)
        {
            Keep(
                _newestFirst.Where(entry => entry.Number < newest.Number && entry.Manifest is not null),
                $"backup {newest.Number} may build on it");
        }
    }

    // Without a manifest, the base is unknown: it is whichever backup was the latest when the writer started. A running
    // writer saw every settled backup, but may not have seen the later ones, even those with lower numbers.
    private void KeepUnknown(DateTimeOffset now)
    {
        int settled = Array.Find(_newestFirst, IsSettled)?.Number ?? 0;
        (int? dependent, BackupEntry? next) = (null, null);
        foreach (BackupEntry entry in _newestFirst)
        {
            if (entry.State == BackupState.Incomplete && entry.Number > settled)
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
