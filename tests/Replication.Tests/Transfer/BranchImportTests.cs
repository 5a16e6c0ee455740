using Replication.Geo;
using Replication.Patterns.Collections;
using Replication.Patterns.Transfer;
using Replication.Tests.Partitioning;
using static Replication.Tests.Transfer.ReportFiles;

namespace Replication.Tests.Transfer;

/// <summary>Imports reports whose branch has the target's history id and revision numbers, as after a rollback.
/// </summary>
[Trait("Size", "Large")]
public sealed class BranchImportTests : PartitionTestBase
{
    [Fact]
    public async Task An_import_that_is_interrupted_after_each_write_ends_like_a_model()
    {
        for (int seed = 0; seed < 10; seed++)
        {
            Random random = new(seed);
            IKeyValueStore store = (await CreateStoreAsync($"s{seed}", 2)).Partitions[0];
            string[] keys = [.. Enumerable.Range(0, 12).Select(at => KeyIn(0, 2, $"{(char)('a' + at)}"))];
            SortedDictionary<string, string> expected = new(keys[..4].ToDictionary(key => key, _ => "0"));
            StorePosition cut = (await store.CommitAsync(new KeyValueTransaction().Then(
                [.. expected.Keys.Select(key => TxnOperation.Put(key, "0"))]))).Position;
            HashSet<string> branch = [.. expected.Keys];
            HashSet<string> blocked = [keys[random.Next(keys.Length)]];
            await store.PutStringAsync(blocked.First(), expected[blocked.First()] = "other");
            List<DivergentChange> changes = [];
            int written = 0;

            // The report of an edge has gaps between its revisions.
            for (long revision = cut.Revision + 1; changes.Count < 25; revision += random.Next(1, 3))
            {
                (string Key, string? Value)[] writes =
                [
                    .. random.GetItems(keys, random.Next(1, 3)).Distinct()
                        .Select(key => (key, branch.Contains(key) && random.Next(3) == 0 ? null : $"{random.Next(2)}")),
                ];
                changes.AddRange(writes.Select(write => Change(revision, write.Key, write.Value)));
                bool isSkipped = blocked.Overlaps(writes.Select(write => write.Key));
                written += isSkipped ? 0 : 1;
                foreach ((string key, string? value) in writes)
                {
                    _ = value is null ? branch.Remove(key) : branch.Add(key);
                    _ = isSkipped ? blocked.Add(key) : expected.Remove(key);
                    _ = !isSkipped && value is not null && expected.TryAdd(key, value);
                }
            }

            string[] report = await BranchAsync(cut.HistoryId, cut.Revision, [.. changes]);
            for (int run = 0; run < written; run++)
            {
                await Assert.ThrowsAsync<IOException>(
                    () => store.ImportAsync(report, new() { Progress = AfterImporting.Crash(1) }));
            }

            Assert.StartsWith("0/", await store.ImportAsync(report), StringComparison.Ordinal);
            Assert.Equal(string.Join(' ', expected.Select(at => $"{at.Key}={at.Value}")), await store.ListAsync());
            Assert.Equal(cut.Revision + 1 + written, (await store.GetAsync(keys[0])).Position.Revision);
        }
    }

    [Fact]
    public async Task Writes_during_the_import_are_kept()
    {
        (IKeyValueStore store, StorePosition cut) = await StartAsync();
        (string a, string b, string c) = (KeyIn(0, 2, "a"), KeyIn(0, 2, "b"), KeyIn(0, 2, "c"));
        long at = cut.Revision;
        string[] report = await BranchAsync(
            cut.HistoryId, at, [Change(at + 1, a, "1"), Change(at + 2, b, "1"), Change(at + 3, c, "1")]);
        AfterImporting other = new(1, () => Task.Run(async () =>
        {
            await store.PutStringAsync(b, "other");
            await store.PutStringAsync(c, "other");
            await store.DeleteAsync(c);
        }).Wait());

        Assert.Equal($"1/3 2:Changed:{b} 3:Changed:{c}", await store.ImportAsync(report, new() { Progress = other }));
        Assert.Equal($"{a}=1 {b}=other", await store.ListAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_value_beyond_the_limits_and_a_second_report_of_a_key_are_listed(bool isDryRun)
    {
        (IKeyValueStore store, StorePosition cut) = await StartAsync();
        (string key, long at) = (KeyIn(0, 2), cut.Revision);
        DivergentChange[] large =
            [.. Enumerable.Range(0, 600).Select(i => Change(at + 1, $"{{{key}}}{i}", new('1', i < 599 ? 1 : 3 << 19)))];
        string[] reports =
        [
            .. await BranchAsync(cut.HistoryId, at, [.. large, Change(at + 2, key, "first")]),
            .. await BranchAsync(cut.HistoryId, at, [Change(at + 1, key, "second")], id: 2),
        ];

        Assert.Equal(
            $"1/602 1:TooLarge:{{{key}}}599 602:Changed:{key}",
            await store.ImportAsync(reports, new() { DryRun = isDryRun }));
        Assert.Equal(isDryRun ? "" : $"{key}=first", await store.ListAsync());
    }

    [Fact]
    public async Task The_largest_revisions_are_imported_also_if_each_part_is_interrupted()
    {
        (IKeyValueStore store, _) = await StartAsync();
        string tag = $"{{{KeyIn(0, 2)}}}";
        string[] old = [.. Enumerable.Range(0, 2000).Select(i => $"{tag}old/{i}")];
        StorePosition cut = default;
        foreach (string[] some in old.Chunk(1000))
        {
            cut = (await store.CommitAsync(
                new KeyValueTransaction().Then([.. some.Select(key => TxnOperation.Put(key, "0"))]))).Position;
        }

        string[] report = await BranchAsync(
            cut.HistoryId,
            cut.Revision,
            [
                .. old.Select(key => Change(cut.Revision + 1, key, null)),
                .. Enumerable.Range(0, 1024).Select(i => Change(cut.Revision + 2, $"{tag}new/{i}", "1")),
                .. Enumerable.Range(0, 4).Select(i => Change(cut.Revision + 3, $"{tag}new/{i}", new('2', 1 << 20))),
            ]);
        int runs = 1;
        for (; await Record.ExceptionAsync(() => new OneCommit(store).SummarizeAsync(report)) is IOException; runs++)
        {
            Assert.InRange(runs, 1, 20);
        }

        Assert.InRange(runs, 6, 20);
        Assert.Equal((new ImportSummary(3024, 3024), ""), await store.SummarizeAsync(report));
        Assert.Equal(1024, await store.CountAsync(tag));
        Assert.Equal(1 << 20, (await store.GetStringAsync($"{tag}new/3"))?.Length);
    }

    [Fact]
    public async Task A_large_revision_is_skipped_whole_unless_its_key_changes_after_its_first_part()
    {
        (IKeyValueStore store, StorePosition cut) = await StartAsync();
        string tag = $"{{{KeyIn(0, 2)}}}";
        string[] report = await BranchAsync(
            cut.HistoryId,
            cut.Revision,
            [.. Enumerable.Range(0, 2048).Select(i => Change(cut.Revision + 1 + (i / 1024), $"{tag}{i}", "1"))]);
        await store.PutStringAsync($"{tag}1023", "before");
        await Assert.ThrowsAsync<IOException>(() => new OneCommit(store).SummarizeAsync(report));
        await store.PutStringAsync($"{tag}2047", "between");

        (ImportSummary summary, string decisions) = await store.SummarizeAsync(report);

        Assert.Equal(new(1023, 512) { NeedDecision = 1025 }, summary);
        Assert.EndsWith($"{tag}1023:1:before {tag}2047:1:between", decisions, StringComparison.Ordinal);
        Assert.Equal(1025, await store.CountAsync(tag));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_effect_follows_its_event_in_a_later_partition(bool conflicts)
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        PartitionedLog log = await CreateLogAsync("l", 2);
        (string total, string order) = (KeyIn(0, 2), KeyIn(1, 2));
        StorePosition[] cuts = [(await store.GetAsync(total)).Position, (await store.GetAsync(order)).Position];
        byte[] row = OutboxRows.Encode(OutboxEvent.Create("added", 1), order);
        TxnOperation put = OutboxRows.PutsOf(store.Partitions[1].Name, "l", [row])[0];
        string record = InboxKeys.OfEvent(
            store.Partitions[0].Name, "c", new() { Headers = OutboxRows.TryDecode(new() { Value = row })?.Headers! });
        string[] reports =
        [
            .. await ReportAsync(0, (total, "1"), (record, "")),
            .. await ReportAsync(1, (order, "1"), (TestCluster.Text(put.Key), TestCluster.Text(row))),
        ];
        await store.PutStringAsync(conflicts ? order : KeyIn(1, 2, "other"), "west");

        await store.ImportAsync(Input(reports), new() { OpenOutbox = _ => log.Partitions[0], OnSkipped = _ => { } });

        Assert.Equal(conflicts ? null : "1", await store.GetStringAsync(total));
        Assert.Equal(!conflicts, (await store.GetAsync(record)).Found);

        Task<string[]> ReportAsync(int at, params (string Key, string Value)[] puts) => BranchAsync(
            cuts[at].HistoryId, cuts[at].Revision,
            [.. puts.Select(each => Change(cuts[at].Revision + 1, each.Key, each.Value))], at);
    }

    [Fact]
    public async Task All_partitions_of_a_store_are_checked_before_any_is_written()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        StorePosition[] cuts =
            [(await store.GetAsync(KeyIn(0, 2))).Position, (await store.GetAsync(KeyIn(1, 2))).Position];
        string[] first = await ReportAsync(0, cuts[0].HistoryId);

        await Assert.ThrowsAsync<ReplicationException>(
            async () => await store.ImportAsync(Input([.. first, .. await ReportAsync(1, cuts[0].HistoryId)])));
        Assert.Equal(0, await store.CountAsync());

        string[] second = await ReportAsync(1, cuts[1].HistoryId);
        Assert.Equal(new(2, 2, 0), await store.ImportAsync(Input([.. first, .. second])));
        Assert.Equal(2, await store.CountAsync());

        Task<string[]> ReportAsync(int partition, long history) => BranchAsync(
            history, cuts[partition].Revision, [Change(cuts[partition].Revision + 1, KeyIn(partition, 2), "1")],
            partition);
    }

    [Fact]
    public async Task Equal_records_of_several_reports_each_return_to_their_partition_once()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        List<string> lines = [];
        foreach ((int partition, long id) in (IEnumerable<(int, long)>)[(0, 1), (1, 1), (1, 2)])
        {
            long history = (await log.Partitions[partition].GetInfoAsync()).HistoryId;
            lines.AddRange(await BranchAsync(history, 0, [Change(id, "", "same")], partition, id));
        }

        Assert.Equal(new(3, 3, 0), await log.ImportAsync(Input(lines)));
        Assert.Equal(new(3, 0, 3), await log.ImportAsync(Input(lines)));
        Assert.Equal("011", string.Concat(await log.ReadAsync().Select(each => each.Partition).Order().ToArrayAsync()));
    }

    private async Task<(IKeyValueStore Store, StorePosition Cut)> StartAsync()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        return (store.Partitions[0], (await store.GetAsync(KeyIn(0, 2))).Position);
    }

    /// <summary>Fails as if the import had died right after its first write.</summary>
    private sealed class OneCommit(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public override async ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
        {
            TransactionResult result = await base.TryCommitAsync(transaction, options, cancellationToken);
            return result.Succeeded ? throw new IOException("Interrupted.") : result;
        }
    }
}
