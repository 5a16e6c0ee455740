using Replication.Backup;
using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Kv.History;

namespace Replication.Tests.Backup.Scheduling;

public sealed class PrunePlanTests
{
    private static readonly DateTimeOffset Monday = new(2024, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("3", "138 139 140")]
    [InlineData("25h", "138 139 140")]
    [InlineData("daily=2", "137 139 140")]
    [InlineData("weekly=2", "113 127 140")]
    [InlineData("2, Monthly = 9", "1 63 121 139 140")]
    public void Rules_select_among_two_backups_a_day(string rules, string kept)
    {
        PrunePlan plan = new(
            Enumerable.Range(1, 140).Select(number => Entry(number, Monday.AddHours(12 * (number - 1)))),
            new(BackupRetention.Parse(rules), Monday.AddYears(5)));

        Assert.Equal(kept, string.Join(' ', Enumerable.Range(1, 140).Except(plan.Deletions)));
    }

    [Fact]
    public void A_clock_that_is_ahead_expires_nothing()
    {
        DateTimeOffset ahead = Monday.AddYears(1);
        PrunePolicy policy = new(BackupRetention.Parse("30d"), ahead);
        BackupEntry[] nightly = [.. Enumerable.Range(1, 7).Select(number => Entry(number, Monday.AddDays(number - 8)))];
        BackupEntry last = Entry(8, ahead);
        Assert.Empty(new PrunePlan([.. nightly, last], policy).Deletions);

        // Two backups have no usual gap, but the cluster's clock may be right.
        GroupState state = last.Groups.Single();
        last.Manifest!.Groups[0] = new(state with
        {
            IsHeld = true,
            Timestamp = Monday.ToUnixTimeMilliseconds() << 16,
            Origin = new(state.HistoryId, state.Revision, default, [], 1, 0) { IsCurrent = true },
        }, false, []);
        Assert.Equal(Monday, last.Manifest.TakenAt);
        Assert.Empty(new PrunePlan([nightly[0], last], policy).Deletions);
    }

    [Fact]
    public void Ten_years_of_hourly_backups_keep_whole_chains()
    {
        List<BackupEntry> all = [];
        for (int hour = 0; hour < 87_600; hour++)
        {
            all.Add(Entry(hour + 1, Monday.AddHours(hour)) with { Parent = hour % 24 == 0 ? null : all[^1] });
        }

        Assert.Equal(all.Count - 48, new PrunePlan(all, new(new() { Last = 25 }, Monday)).Deletions.Count());
    }

    [Fact]
    public void Random_locations_lose_nothing_that_is_needed()
    {
        int deleted = 0;
        for (int seed = 0; seed < 2000; seed++)
        {
            Random random = new(seed);
            (List<BackupEntry> all, List<BackupEntry> inUse, DateTimeOffset now) = Draw(random);
            BackupRetention keep =
                new() { Last = random.Next(4), Daily = random.Next(2), Within = TimeSpan.FromHours(random.Next(20)) };
            PrunePolicy policy = new(keep, now) { IsOwn = backup => backup.Number % 7 != seed % 14 };
            BackupEntry[] good = [.. all.Where(entry => entry.IsGood && policy.IsOwn(entry.Manifest!))
                .OrderBy(entry => entry.IsSuperseded).ThenByDescending(entry => entry.Number)];
            HashSet<int> needed = [.. good.Take(Math.Max(1, keep.Last))
                .Concat(good.DistinctBy(entry => entry.Groups.Single().Name)).Concat(inUse).Append(all[^1])
                .Concat(all.Where(entry => good.Length == 0 || (entry.Manifest is { } m && !policy.IsOwn(m))))
                .Select(entry => entry.Number)];

            foreach (int number in new PrunePlan(all, policy).Deletions)
            {
                deleted += all.RemoveAll(entry => entry.Number == number);
                Assert.False(needed.Contains(number), $"Seed {seed}: backup {number} is needed.");
                Assert.False(all.Exists(entry => entry.Parent?.Number == number), $"Seed {seed}: {number} is a base.");
            }
        }

        Assert.InRange(deleted, 10_000, int.MaxValue);
    }

    [Theory]
    [InlineData("", "expected")]
    [InlineData("0", "keeps nothing")]
    [InlineData("0d", "keeps nothing")]
    [InlineData("-3", "negative")]
    [InlineData("6m", "minutes or months")]
    [InlineData("6M", "minutes or months")]
    [InlineData("1,500", "second rule")]
    [InlineData("1.000", "separator")]
    [InlineData("7:00", "whole number")]
    [InlineData("7x", "daily=7")]
    [InlineData("dayly=7", "unknown")]
    public void Doubtful_rules_are_refused(string text, string reason) =>
        Assert.Matches(reason, Assert.Throws<FormatException>(() => BackupRetention.Parse(text)).Message);

    [Fact]
    public void Random_text_gives_rules_that_keep_something_or_a_format_error()
    {
        string[] parts = ["1", "0", "99999999999", "d", "min", "m", "e", ",", "=", " ", "-", ".", ":", "daily", "all"];
        Random random = new(69);
        for (int i = 0; i < 2000; i++)
        {
            string text = string.Concat(random.GetItems(parts, random.Next(1, 6)));
            Exception? error = Record.Exception(() => Assert.NotEqual(new(), BackupRetention.Parse(text)));
            Assert.True(error is null or FormatException, $"'{text}': {error}");
        }
    }

    private static BackupEntry Entry(int number, DateTimeOffset time, string store = "kv")
    {
        GroupState state = new(store, GroupKind.KeyValueStore, "", 1, 1, 1, 1, HistoryIds.First(1L << 50), number + 1);
        return new(number, BackupState.Complete, new(number, number, time, null, [new(state, false, [])]));
    }

    // Writers overlap, run for up to 20 hours, and build on the latest backup that was complete when they started.
    private static (List<BackupEntry> All, List<BackupEntry> InUse, DateTimeOffset Now) Draw(Random random)
    {
        (List<BackupEntry> all, List<BackupEntry> inUse) = ([], []);
        DateTimeOffset now = Monday.AddHours(random.Next(1, 250));
        for (DateTimeOffset start = Monday; start < now; start = start.AddHours(random.Next(10)))
        {
            DateTimeOffset end = start.AddHours(random.Next(3) == 0 ? random.Next(20) : 0);
            BackupEntry? basis = random.Next(2) == 0
                ? null
                : all.FindLast(entry => !entry.IsSuperseded && entry.Manifest?.CreatedAt <= start);
            all.Add(end > now || random.Next(10) == 0
                ? new(all.Count + 1, BackupState.Incomplete, null)
                : Entry(all.Count + 1, end, random.Next(9) == 0 ? "rare" : "kv") with
                {
                    Parent = basis,
                    IsSuperseded = random.Next(8) == 0,
                    State = basis?.IsGood == false || random.Next(8) == 0 ? BackupState.Damaged : BackupState.Complete,
                });
            inUse.AddRange(end > now ? [all[^1], .. basis?.Chain ?? []] : []);
        }

        return (all, inUse, now);
    }
}
