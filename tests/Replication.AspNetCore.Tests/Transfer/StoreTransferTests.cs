using Microsoft.Extensions.Time.Testing;

namespace Replication.AspNetCore.Tests.Transfer;

public sealed class StoreTransferTests : TransferTestBase
{
    [Theory]
    [InlineData(1, 50)]
    [InlineData(2, 2500)]
    public async Task Bytes_and_expiry_survive_a_round_trip(int seed, int count)
    {
        (IKeyValueStore source, IKeyValueStore target) = (Store(await StartNodeAsync()), Store(await StartNodeAsync()));
        Random random = new(seed);
        long shared = (await source.GrantLeaseAsync(Waiting.Hour)).Id;
        foreach (TxnOperation[] puts in Enumerable.Range(1, count).Select(i => (i % 4) switch
        {
            0 => TxnOperation.Put(RandomData(random, 1), RandomData(random, 0)),
            1 => TxnOperation.Put(RandomData(random, 1), RandomData(random, 0), i * Waiting.Minute),
            2 => TxnOperation.Put(RandomData(random, 1), RandomData(random, 0), leaseId: shared),
            _ => TxnOperation.PutUntil(RandomData(random, 1), RandomData(random, 0), DateTimeOffset.UtcNow.AddDays(i)),
        }).Chunk(500))
        {
            (await source.CommitAsync(new KeyValueTransaction().Then(puts))).EnsureCommitted();
        }

        using MemoryStream file = new();
        ExportResult exported = await source.ExportAsync(file);

        Assert.Equal(new(exported.Records, exported.Records, 0), await target.ImportAsync(Input(TextOf(file))));
        Assert.Equal(await DescribeAsync(source), await DescribeAsync(target));
    }

    [Fact]
    public async Task A_stalled_export_keeps_its_revision_and_the_expiry_of_overwritten_keys()
    {
        InterceptedStore store = new(Store(await StartNodeAsync()));
        string before = Keys(2100, ",'ttlMs':60000");
        await store.ImportAsync(Input(before));
        FakeTimeProvider time = new();
        using SlowOutput file = new(async () =>
        {
            await Wait.UntilAsync(() => store.Holds.Count == 1);
            time.Advance(Waiting.Minute);
            await Wait.UntilAsync(() => store.Holds.Count == 2);
            await store.DeleteInStepsAsync(KeyRange.All);
            await store.PutAsync("k02050", "new");
        });

        await store.ExportAsync(file, new() { Time = time });

        Assert.Equal(
            before.Split('\n')[..^1], TextOf(file).Split('\n')[1..^2].Select(line => line.Split(",\"lease")[0] + "}"));
        await Wait.UntilAsync(() => store.Holds.Count(duration => duration == TimeSpan.Zero) == 2);
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData("key", "value")]
    public async Task Keys_that_shared_a_lease_still_end_together(string? keyField, string? valueField)
    {
        (IKeyValueStore source, IKeyValueStore target) = (Store(await StartNodeAsync()), Store(await StartNodeAsync()));
        long shared = (await source.GrantLeaseAsync(Waiting.Hour)).Id;
        await source.PutAsync("a", "", leaseId: shared);
        await source.PutAsync("b", "", Waiting.Hour);
        await source.PutAsync("c", "", leaseId: shared);
        using MemoryStream file = new();
        await source.ExportAsync(file);

        await target.ImportAsync(Input(TextOf(file)), new() { KeyField = keyField, ValueField = valueField });

        Assert.Equal(await DescribeAsync(source), await DescribeAsync(target));
        Assert.True(await target.RevokeLeaseAsync((await target.GetAsync("c")).LeaseId));
        Assert.Equal("b", (await target.EnumerateAsync().SingleAsync()).KeyAsString());
    }

    [Fact]
    public async Task Keys_get_a_time_to_live_if_their_new_lease_ends_before_they_are_written()
    {
        IKeyValueStore store = Store(await StartNodeAsync());

        await new RevokingStore(store).ImportAsync(Input(Keys(3, ",'ttlMs':60000,'lease':'7'")));

        Assert.Equal([1, 1, 1], (await store.ListLeasesAsync()).Select(lease => lease.KeyCount));
    }

    [Fact]
    public async Task An_export_of_an_earlier_revision_makes_no_key_permanent()
    {
        IKeyValueStore store = Store(await StartNodeAsync());
        long first = (await store.PutUntilAsync("a", "", new(2090, 1, 1, 0, 0, 0, default))).Revision;
        await store.PersistAsync("a");
        long second = (await store.PutAsync("b", "", Waiting.Hour)).Revision;
        await store.PersistAsync("b");
        using MemoryStream file = new();

        await store.ExportAsync(file, new() { Consistency = ReadConsistency.Snapshot(first) });
        var error = await Assert.ThrowsAsync<ReplicationException>(
            () => store.ExportAsync(Stream.Null, new() { Consistency = ReadConsistency.Snapshot(second) }));

        Assert.Contains("2090-01-01", TextOf(file));
        Assert.Contains("'b' had a time to live", error.Message);
    }

    [Fact]
    public async Task A_failed_export_cannot_be_imported()
    {
        IKeyValueStore store = Store(await StartNodeAsync());
        await store.ImportAsync(Input(Keys(1100)));
        using CancellationTokenSource stop = new();
        using MemoryStream file = new();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => store.ExportAsync(file, new() { Progress = new Canceler(stop) }, stop.Token));

        var error = await Assert.ThrowsAsync<ImportFormatException>(() => store.ImportAsync(Input(TextOf(file))));
        Assert.Contains("cut off", error.Message);
    }

    [Fact]
    public async Task A_bad_last_line_is_named_before_anything_is_written()
    {
        IKeyValueStore store = Store(await StartNodeAsync("Host:KeyValue:ValueBytesMax=200"));
        (string Line, string Message)[] cases =
        [
            ("{'key':'k00007','value':''}", "'k00007' is also on line 8"),
            ("{'key':'k01099','value':''}", "also on line 1100"),
            ($"{{'key':'z','value':'{new string('x', 201)}'}}", "ValueBytesMax is 200"),
            ($"{{'key':'{new string('z', 4097)}','value':''}}", "KeyBytesMax is 4096"),
            ("{'key':'','value':''}", "key is empty"),
            ("{'key':'z','value':null}", "'value' is missing"),
            ("{'key':'z','value':'','ttl':5}", "did you mean ttlMs"),
            ("{'key':'z','value':'','ttlMs':5}", "from 1000"),
            ("{'key':'z','value':'','lease':'7'}", "IgnoreExpiry"),
            ("{'key':'z','value':'','ttlMs':5000,'lease':{}}", "a lease's id"),
            ("{'key':'z','value':'','expiresAt':'2090-01-01T00:00:00'}", "with its zone"),
            ("{'key':'z','value':'','valueBase64':''}", "value twice"),
            ("{'key':'z','valueBase64':'?'}", "Base64"),
            (@"{'key':'z','value':'\ud800'}", "not valid"),
            ("{'key':'z','val", "cut off"),
            ("{'export':{'kind':'log','format':1}}", "export of a log"),
            ("{'export':{'kind':'store','format':2}}", "format '2'"),
            ("{'export':{'kind':'store','format':1}}{'export':{'kind':'end','records':1}}", "had 1 records"),
        ];
        foreach ((string line, string message) in cases)
        {
            var error = await Assert.ThrowsAsync<ImportFormatException>(
                () => store.ImportAsync(Input(Keys(1100) + line.Replace('\'', '"'))));
            Assert.Contains(message, error.Message);
            Assert.Equal((1101, 0), (error.Line, await store.CountAsync()));
        }

        Assert.Equal(new(3, 0, 0), await store.ImportAsync(Input(Keys(3)), new() { DryRun = true }));
        Assert.Equal(0, await store.CountAsync());
    }

    [Fact]
    public async Task The_last_duplicate_wins_through_a_temporary_file_and_smaller_batches()
    {
        IKeyValueStore store = Store(await StartNodeAsync("Host:KeyValue:BatchOperationsMax=40"));
        string text = Lines(1500, i => $"{{'ID':{i % 500},'text':'{i,4000}'}}");

        await store.ImportAsync(
            Input(text), new() { KeyField = "id", ValueField = "text", KeyPrefix = "p/", AllowDuplicates = true });

        foreach (int i in Enumerable.Range(0, 500))
        {
            Assert.Equal($"{1000 + i,4000}", await store.GetStringAsync($"p/{i}"));
        }
    }

    [Fact]
    public async Task Expired_keys_are_skipped_unless_expiry_is_ignored()
    {
        IKeyValueStore store = Store(await StartNodeAsync());
        string text = Keys(2, ",'expiresAt':'2001-01-01 10:00:00+0530'");

        Assert.Equal(new(2, 0, 2), await store.ImportAsync(Input(text)));
        Assert.Equal(new(2, 2, 0), await store.ImportAsync(Input(text), new() { IgnoreExpiry = true }));
        Assert.Equal(new(true, null), await store.GetExpiryAsync("k00001"));
    }

    [Fact]
    public async Task An_expired_record_counts_as_a_duplicate()
    {
        IKeyValueStore store = Store(await StartNodeAsync());
        await store.PutAsync("c", "kept");
        const string Text = """
            {"key":"a","value":"old"}
            {"key":"a","value":"new","expiresAt":"2001-01-01T00:00:00Z"}
            {"key":"b","value":"old","expiresAt":"2001-01-01T00:00:00Z"}
            {"key":"b","value":"new"}
            {"key":"c","value":"new","expiresAt":"2001-01-01T00:00:00Z"}
            """;

        await Assert.ThrowsAsync<ImportFormatException>(() => store.ImportAsync(Input(Text)));
        Assert.Equal(new(5, 1, 4), await store.ImportAsync(Input(Text), new() { AllowDuplicates = true }));

        Assert.Null(await store.GetStringAsync("a"));
        Assert.Equal("new", await store.GetStringAsync("b"));
        Assert.Equal("kept", await store.GetStringAsync("c"));
    }

    [Fact]
    public async Task A_retried_batch_is_written_once_and_a_failover_is_reported()
    {
        IKeyValueStore store = Store(await StartNodeAsync());

        await new InterceptedStore(store) { CommitResponsesToLose = 2 }.ImportAsync(Input(Keys(1, ",'ttlMs':5000")));
        Assert.Equal(1, (await store.EnumerateAsync().SingleAsync()).ChangeCount);

        var error = await Assert.ThrowsAsync<ReplicationException>(
            () => new PromotedStore(store).ImportAsync(Input(Keys(2000, ",'ttlMs':5000"))));
        Assert.Contains("Repeat the import", error.Message);
    }

    [Fact]
    public async Task Deleting_in_steps_can_be_stopped_and_repeated()
    {
        IKeyValueStore store = Store(await StartNodeAsync());
        await store.ImportAsync(Input(Keys(3500)));
        using CancellationTokenSource stop = new();
        KeyRange range = new("k00100", "k03400");

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => store.DeleteInStepsAsync(range, new Canceler(stop), stop.Token));

        Assert.Equal(2300, await store.DeleteInStepsAsync(range, default));
        Assert.Equal(200, await store.CountAsync());
    }

    private static string Keys(int count, string fields = "") =>
        Lines(count, i => $"{{'key':'k{i:D5}','value':'{i,100}'{fields}}}");

    private static async Task<List<string>> DescribeAsync(IKeyValueStore store)
    {
        List<string> rows = [];
        await foreach (KeyValueItem item in store.EnumerateAsync())
        {
            LeaseInfo? lease = item.LeaseId == 0 ? null : await store.GetLeaseAsync(item.LeaseId);
            rows.Add($"{Convert.ToHexString(item.Key.Span)} {Convert.ToHexString(item.Value.Span)} "
                + $"{lease?.ExpiresAt?.UtcTicks ?? lease?.Ttl.Ticks}");
        }

        return rows;
    }

    private sealed class Canceler(CancellationTokenSource stop) : IProgress<long>
    {
        public void Report(long value) => stop.Cancel();
    }

    private sealed class RevokingStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public override async ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
        {
            T result = await base.ExecuteAsync(request, cancellationToken);
            if (request is StoreRequest.GrantLease && result is LeaseInfo lease)
            {
                await this.RevokeLeaseAsync(lease.Id, cancellationToken);
            }

            return result;
        }
    }

    private sealed class PromotedStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public override async ValueTask<TransactionResult> TryCommitAsync(
            KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
        {
            TransactionResult result = await base.TryCommitAsync(transaction, options, cancellationToken);
            return result with { Position = result.Position with { HistoryId = result.Revision } };
        }
    }
}
