using System.Text.Json.Nodes;
using Replication.Geo;
using Replication.Patterns.Collections;
using Replication.Patterns.Transfer;
using Replication.Tests.Geo;
using static Replication.Tests.Transfer.ReportFiles;

namespace Replication.Tests.Transfer;

/// <summary>Imports the reports of real failovers from the east to the west.</summary>
public sealed class FailoverImportTests : IAsyncLifetime
{
    private readonly Sites _sites = new();
    private Site _east = null!;
    private Site _west = null!;

    private static ImportOptions Unproven => new() { AllowUnproven = true };

    public async ValueTask InitializeAsync()
    {
        _east = await _sites.AddAsync("east", configure: options =>
            (options.StoreDefaults.MaxHistoryBytes, options.StoreDefaults.MaxHeldHistoryBytes) = (64 << 10, 0));
        _west = await _sites.AddAsync("west");
        await _west.FollowAsync(_east);
        await _west.FollowLogAsync(_east);
    }

    public ValueTask DisposeAsync() => _sites.DisposeAsync();

    [Fact]
    public async Task Revisions_are_imported_whole_and_once_unless_a_key_has_changed()
    {
        await PutAsync(_east, "old=0", "gone=0", "removed=0");
        await FailOverAsync();
        await PutAsync(_east, "a=1", "old=1");
        await PutAsync(_east, "b=1", "taken=1");
        await PutAsync(_east, "b=2", "c=1");
        await PutAsync(_east, "c=2");
        await PutAsync(_east, "a=2");
        await _east.Store.DeleteAsync("gone");
        await PutAsync(_east, "removed=1");
        await PutAsync(_east, "brief=1");
        await PutAsync(_west, "taken=west", "brief=west");
        await _west.Store.DeleteAsync("removed");
        await _west.Store.DeleteAsync("brief");
        string[] report = await FailBackAsync(_east.Links);
        const string skipped =
            "3:Changed:taken 5:FollowsSkipped:b 7:FollowsSkipped:c 10:Changed:removed 11:Changed:brief";

        Assert.Equal($"4/11 {skipped}", await _west.Store.ImportAsync(report, new() { DryRun = true }));
        Assert.Equal("gone=0 old=0 taken=west", await _west.Store.ListAsync());
        Assert.Equal($"4/11 {skipped}", await _west.Store.ImportAsync(report));
        Assert.Equal("a=2 old=1 taken=west", await _west.Store.ListAsync());

        await PutAsync(_west, "a=later", "gone=later");
        Assert.Equal($"0/11 {skipped}", await _west.Store.ImportAsync(report));
        Assert.Equal("a=later gone=later old=1 taken=west", await _west.Store.ListAsync());
    }

    [Fact]
    public async Task A_revision_that_an_index_refuses_stays_lost_until_its_value_is_free()
    {
        await FailOverAsync();
        await PutAsync(_east, """u/1={"mail":"ann"}""");
        await PutAsync(_east, """u/2={"mail":"bob"}""");
        await PutAsync(_west, """u/3={"mail":"ann"}""");
        string[] report = await FailBackAsync(_east.Links);
        await _west.Store.CreateIndexAsync(new("u/", "mail", [new("mail", IndexMemberType.String)], isUnique: true));
        List<SkippedRevision> skipped = [];

        ImportResult result = await _west.Store.ImportAsync(Input(report), new() { OnSkipped = skipped.Add });

        Assert.Equal((1, 1), (result.Imported, result.Unresolved));
        var unheard = await Assert.ThrowsAsync<ReplicationException>(() => _west.Store.ImportAsync(Input(report)));
        Assert.Contains("need a decision: 1", unheard.Message, StringComparison.Ordinal);
        Assert.True(skipped is [{ Reason: SkipReason.RefusedByIndex, IndexName: "mail", Line: 1 }]);
        await _west.Store.DeleteAsync("u/3");
        await _west.Store.ImportAsync(report);
        Assert.Equal("""u/1={"mail":"ann"} u/2={"mail":"bob"}""", await _west.Store.ListAsync());
    }

    [Fact]
    public async Task A_revision_with_broken_json_under_an_index_stays_lost()
    {
        await FailOverAsync();
        await PutAsync(_east, "u/1={mail", "other={mail");
        await PutAsync(_east, "plain={mail");
        string[] report = await FailBackAsync(_east.Links);
        await _west.Store.CreateIndexAsync(new("u/", "mail", [new("mail", IndexMemberType.String)]));
        List<SkippedRevision> skipped = [];

        await _west.Store.ImportAsync(Input(report), new() { OnSkipped = skipped.Add });

        Assert.True(skipped is [{ Reason: SkipReason.RefusedByIndex, IndexName: "mail" }]);
        Assert.Equal("plain={mail", await _west.Store.ListAsync());
    }

    [Fact]
    public async Task An_equal_write_of_the_new_primary_does_not_pass_for_an_import()
    {
        await FailOverAsync();
        await _east.Store.IncrementAsync("n");
        await _east.Store.IncrementAsync("n");
        await _west.Store.IncrementAsync("n");

        Assert.Equal(
            "0/2 1:Changed:n 2:FollowsSkipped:n", await _west.Store.ImportAsync(await FailBackAsync(_east.Links)));
        Assert.Equal("n=1", await _west.Store.ListAsync());
    }

    [Fact]
    public async Task Keys_keep_their_expiry_and_leases_and_locks_are_left_alone()
    {
        TimeSpan hour = TimeSpan.FromHours(1);
        var deadline = DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 7200);
        LeaseInfo kept = await _east.Store.GrantLeaseAsync(hour);
        await _east.Store.PutAsync("member", "0", leaseId: kept.Id);
        await _east.Store.PutAsync("alive", "0", leaseId: kept.Id);
        await PutAsync(_east, "replaced=0");
        await FailOverAsync();
        LeaseInfo lost = await _east.Store.GrantLeaseAsync(hour);
        await _east.Store.PutUntilAsync("deadline", "1", deadline);
        TransactionResult created = await CommitAsync(_east, TxnOperation.Increment("ttl", 1, hour));
        await _east.Store.PutAsync("leased", "1", leaseId: lost.Id);
        await _east.Store.PutAsync("member", "1", leaseId: kept.Id);
        await _east.Store.DeleteAsync("alive");
        await _east.Store.PutAsync("_locks/job/1", "", leaseId: (await _east.Store.GrantLeaseAsync(hour)).Id);
        await PutAsync(_east, "_elections/leader/1=east");
        await Task.Delay(5);
        await _east.Store.IncrementAsync("ttl");
        await _east.Store.PutUntilAsync("replaced", "1", DateTimeOffset.UtcNow);
        await Wait.UntilAsync(async () => await _east.Store.GetStringAsync("replaced") is null);
        string[] report = await FailBackAsync(_east.Links);
        const string skipped = "3:Leased:leased 5:Leased:alive 6:Internal: 7:Internal: 10:NoEffect:";

        Assert.Equal($"5/10 {skipped}", await _west.Store.ImportAsync(report));

        Assert.Equal("alive=0 deadline=1 member=1 ttl=2", await _west.Store.ListAsync());
        Assert.Equal(deadline, (await _west.Store.GetExpiryAsync("deadline")).Lease?.ExpiresAt);
        Assert.Equal(
            DateTimeOffset.FromUnixTimeMilliseconds(created.Position.Timestamp.UnixMilliseconds) + hour,
            (await _west.Store.GetExpiryAsync("ttl")).Lease?.ExpiresAt);
        Assert.Equal(kept.Id, (await _west.Store.GetExpiryAsync("member")).Lease?.Id);
        Assert.Contains($"\"lease\":\"{lost.Id}\",\"leased\":true", report[2], StringComparison.Ordinal);
        Assert.Equal($"0/10 {skipped}", await _west.Store.ImportAsync(report));
    }

    [Fact]
    public async Task Keys_and_leases_of_the_library_block_no_write_and_are_not_counted()
    {
        await PutAsync(_east, "_cache/gone=\u0001", """u/1={"v":0}""", """u/2={"v":0}""");
        await CommitAsync(_east, TxnOperation.Put("expiring", "0", TimeSpan.FromHours(1)));
        await FailOverAsync();
        long lease = (await _east.Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        await _east.Store.PutAsync("_locks/job/1", "", leaseId: lease);
        await CommitAsync(_east, TxnOperation.Put("a", "1"), TxnOperation.Put("owner", "east", leaseId: lease));
        await PutAsync(_east, "b=1", "_seeded/both=east", "_seeded/east=1", "_seeded/upgrades/u/1/{0}=east");
        await PutAsync(_east, "c=1", "_cache/both=\u0001east", "own/_replication-quota/0=east");
        await CommitAsync(
            _east, TxnOperation.Put("d", "1"), TxnOperation.Delete("expiring"), TxnOperation.Delete("_cache/gone"));
        await PutAsync(_east, """u/1={"v":1}""");
        await RewriteAsync(_east, "u/2");
        await PutAsync(_west, "_seeded/both=west", "_cache/both=\u0001west", "own/_replication-quota/0=west");
        await PutAsync(_west, "u/2=west");
        await RewriteAsync(_west, "u/1");
        string[] report = await FailBackAsync(_east.Links);

        Assert.Equal((new ImportSummary(6, 0), ""), await _west.Store.SummarizeAsync(report));
        Assert.Equal((new ImportSummary(6, 6), ""), await _west.Store.SummarizeAsync(report));

        Assert.Equal(
            "_cache/both=\u0001west _seeded/both=west _seeded/east=1 a=1 b=1 c=1 d=1 own/_replication-quota/0=west "
            + """u/1={"v":1} u/2=west""",
            await _west.Store.ListAsync());

        static Task RewriteAsync(Site site, string key) => CommitAsync(site, TxnOperation.Put(
            key, (UpgradeNotes.None with { FormerETag = "abc" }).Mark("""{"v":0,"new":1}"""u8)));
    }

    [Fact]
    public async Task The_largest_batches_of_a_log_are_imported()
    {
        await FailOverAsync();
        await _east.Log().AppendBatchAsync([.. Enumerable.Repeat(new LogMessage(new byte[1 << 17]), 8)]);
        await _east.Log().AppendBatchAsync([.. Enumerable.Repeat(new LogMessage(new byte[100]), 10_000)]);
        await _east.Log().AppendBatchAsync([new(new byte[1 << 20])]);
        string[] report = await FailBackAsync(_east.LogLinks());

        Assert.Equal(new(10_009, 10_009, 0), await _west.Log().ImportAsync(Input(report)));
        Assert.Equal(10_009, (await _west.Log().GetInfoAsync()).Count);
    }

    [Fact]
    public async Task An_incomplete_report_has_expiry_and_needs_the_flag()
    {
        await PutAsync(_east, "gone=0");
        await FailOverAsync();
        await _east.Store.DeleteAsync("gone");
        await PutAsync(_east, "z=1", "taken=1");
        TransactionResult last = await CommitAsync(_east, TxnOperation.Put("a", "1", TimeSpan.FromHours(1)));
        await OverflowHistoryAsync();
        await PutAsync(_west, "taken=west");
        string[] report = await FailBackAsync(_east.Links);

        await AssertNeedsFlagAsync("is incomplete", _west.Store.ImportAsync(report, new() { DryRun = true }));
        Assert.Equal("2/4 2:Changed:taken", await _west.Store.ImportAsync(report, Unproven));

        Assert.Equal("a=1 taken=west", await _west.Store.ListAsync());
        Assert.Equal(
            last.Position.Timestamp.UnixMilliseconds + 3_600_000,
            (await _west.Store.GetExpiryAsync("a")).Lease?.ExpiresAt?.ToUnixTimeMilliseconds());
        Assert.Equal("0/4 2:Changed:taken", await _west.Store.ImportAsync(report, Unproven));
    }

    [Fact]
    public async Task A_compacted_or_unrelated_target_needs_the_flag_and_keeps_its_own_writes()
    {
        await PutAsync(_east, "old=0");
        await FailOverAsync();
        await PutAsync(_east, "old=1");
        await PutAsync(_east, "taken=1");
        await PutAsync(_east, "new=1");
        await PutAsync(_west, "taken=west");
        await _west.Store.CompactAsync((await PutAsync(_west, "other=west")).Revision);
        string[] report = await FailBackAsync(_east.Links);
        Site north = await _sites.AddAsync("north");
        await PutAsync(north, "old=north");

        await AssertNeedsFlagAsync("needs the history", _west.Store.ImportAsync(report));
        await AssertNeedsFlagAsync("does not have up to", north.Store.ImportAsync(report));
        Assert.Equal("2/3 2:Changed:taken", await _west.Store.ImportAsync(report, Unproven));
        Assert.Equal("2/3 1:Changed:old", await north.Store.ImportAsync(report, Unproven));

        Assert.Equal("new=1 old=1 other=west taken=west", await _west.Store.ListAsync());
        Assert.Equal("new=1 old=north taken=1", await north.Store.ListAsync());
    }

    [Theory]
    [InlineData(false, "2/4 1:Changed:taken 2:FollowsSkipped:taken")]
    [InlineData(true, "2/3 3:Changed:taken")]
    public async Task An_export_of_release_04_is_imported_with_the_flag(bool isIncomplete, string expected)
    {
        await PutAsync(_east, "old=0");
        await FailOverAsync();
        await PutAsync(_east, "taken=1");
        await PutAsync(_east, "taken=2");
        await PutAsync(_east, "new=1", "old=1");
        await (isIncomplete ? OverflowHistoryAsync() : Task.CompletedTask);
        await PutAsync(_west, "taken=west");
        string[] released = ["report", "revision", "timestamp", "type", "key", "value"];
        string[] report = Array.ConvertAll(await FailBackAsync(_east.Links), line => new JsonObject(
            released.Select(name => KeyValuePair.Create(name, JsonNode.Parse(line)![name]?.DeepClone())))
            .ToJsonString());

        await AssertNeedsFlagAsync("release 0.4", _west.Store.ImportAsync(report));
        Assert.Equal(expected, await _west.Store.ImportAsync(report, Unproven));
        Assert.Equal("new=1 old=1 taken=west", await _west.Store.ListAsync());
    }

    [Fact]
    public async Task A_report_of_unrelated_data_names_no_history()
    {
        Site north = await _sites.AddAsync("north");
        await PutAsync(_east, "a=1");
        await _west.CatchUpAsync(_east);

        DivergenceReport? report = await _west.Links.UpdateAsync(
            new(Site.Link) { Source = north.Address, DiscardDivergentWrites = true }).WaitAsync(Wait.Patience);

        Assert.Equal(0, report?.HistoryId);
        await AssertNeedsFlagAsync("Report 1", north.Store.ImportAsync(await ExportAsync(_west.Links)));
        Assert.Equal("1/1", await north.Store.ImportAsync(await ExportAsync(_west.Links), Unproven));
    }

    [Fact]
    public async Task An_imported_write_gets_its_events_once()
    {
        await _east.Log().AppendStringAsync("before");
        await _west.AssertMirrorsAsync(_east);
        await _west.Links.PauseAsync(Site.Link);
        await AddAsync(_east, "survived");
        await RelayAsync(_east);
        await _west.AssertMirrorsAsync(_east);
        _east.IsCutOff = true;
        await _west.Links.FailoverAsync(Site.Link);
        await _west.LogLinks().FailoverAsync(Site.Link);
        await AddAsync(_east, "relayed");
        await AddAsync(_east, "taken");
        await RelayAsync(_east);
        await AddAsync(_east, "waiting");
        await _east.Log().AppendStringAsync("plain");
        await PutAsync(_west, "other=1");
        await PutAsync(_west, "other=2");
        await PutAsync(_west, "other=3");
        await PutAsync(_west, "items/taken=0");
        await AddAsync(_west, "own");
        (string[] store, string[] log) = (await FailBackAsync(_east.Links), await FailBackAsync(_east.LogLinks()));
        await AssertNeedsFlagAsync("OpenOutbox", _west.Store.ImportAsync(store));

        for (int run = 0; run < 2; run++)
        {
            await _west.Store.ImportAsync(store, new() { OpenOutbox = _west.Host.ReplicatedLog });
            await RelayAsync(_west);
            await _west.Log().ImportAsync(Input(log));
        }

        Assert.Equal(
            "before last \"survived\" last \"own\" \"relayed\" \"waiting\" plain",
            string.Join(' ', await _west.Log().ReadAsync(1).Select(record => record.ReadString()).ToArrayAsync()));
        Assert.Equal(
            "items/own=1 items/relayed=1 items/survived=1 items/taken=0 items/waiting=1 other=3",
            string.Join(' ', (await _west.Store.ListAsync()).Split(' ').Where(item => item[0] != '_')));

        static Task AddAsync(Site site, string id) =>
            new JsonCollection<int>(site.Store, "items/") { Outbox = site.Log() }
                .AddAsync(id, 1, [OutboxEvent.Create("added", id)]);

        static async Task RelayAsync(Site site)
        {
            using OutboxRelay relay = new(site.Log(), null);
            await relay.MoveBatchAsync(site.Store, default);
        }
    }

    [Fact]
    public async Task An_interrupted_import_of_a_log_keeps_batches_whole_and_resumes()
    {
        await FailOverAsync();
        Dictionary<string, string> headers = new() { ["h"] = "1" };
        for (int batch = 0; batch < 3; batch++)
        {
            await _east.Log().AppendBatchAsync(
                [.. Enumerable.Range(3 * batch, 3).Select(at => new LogMessage(Padded(at), headers))]);
        }

        await _west.Log().AppendStringAsync("west");
        string[] report = await FailBackAsync(_east.LogLinks());
        ReplicatedLog log = _west.Log();

        Assert.Equal(new(9, 0, 0), await log.ImportAsync(Input(report), new() { DryRun = true }));
        await Assert.ThrowsAsync<IOException>(
            () => log.ImportAsync(Input(report), new() { Progress = AfterImporting.Crash(1) }));
        Assert.Equal(4, (await log.GetInfoAsync()).LastPosition);
        Assert.Equal(new(9, 6, 3), await log.ImportAsync(Input(report)));
        Assert.Equal(new(9, 0, 9), await log.ImportAsync(Input(report)));

        Assert.Equal(
            Enumerable.Range(0, 9).Select(at => $"{at} 1"),
            await log.ReadAsync(2).Select(at => $"{at.ReadString().Trim()} {at.Headers["h"]}").ToArrayAsync());
        await log.TrimAsync(11);
        await AssertNeedsFlagAsync("trimmed", log.ImportAsync(Input(report)));
        await AssertNeedsFlagAsync("does not have", (await _sites.AddAsync("north")).Log().ImportAsync(Input(report)));

        static ReadOnlyMemory<byte> Padded(int number) => TestCluster.Bytes($"{number}".PadRight(120_000));
    }

    private static async Task AssertNeedsFlagAsync(string reason, Task import) => Assert.Matches(
        $"{reason}.*AllowUnproven", (await Assert.ThrowsAsync<ReplicationException>(() => import)).Message);

    private static Task<TransactionResult> PutAsync(Site site, params string[] pairs) =>
        CommitAsync(site, [.. pairs.Select(pair => TxnOperation.Put(pair.Split('=')[0], pair.Split('=')[1]))]);

    private static async Task<TransactionResult> CommitAsync(Site site, params TxnOperation[] operations) =>
        (await site.Store.CommitAsync(new KeyValueTransaction().Then(operations))).EnsureCommitted();

    private async Task OverflowHistoryAsync()
    {
        await CommitAsync(_east, TxnOperation.Put("large", new byte[100_000]));
        await _east.Store.DeleteAsync("large");
    }

    private async Task FailOverAsync()
    {
        await _west.CatchUpAsync(_east);
        _east.IsCutOff = true;
        await _west.Links.FailoverAsync(Site.Link);
        await _west.LogLinks().FailoverAsync(Site.Link);
    }

    private async Task<string[]> FailBackAsync(GroupLinks links)
    {
        _east.IsCutOff = false;
        await links.FailbackAsync(Site.Link).WaitAsync(Wait.Patience);
        return await ExportAsync(links);
    }
}
