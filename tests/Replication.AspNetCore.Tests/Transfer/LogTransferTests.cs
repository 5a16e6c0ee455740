using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Replication.Log;

namespace Replication.AspNetCore.Tests.Transfer;

public sealed class LogTransferTests : TransferTestBase
{
    // Four batches, in which the values repeat.
    private static readonly string[] Values = [.. Enumerable.Range(0, 20).Select(i => $"{i % 7}".PadLeft(100_000))];
    private static readonly string Text = Lines(Values.Length, i => $"{{'value':'{Values[i]}'}}");

    [Fact]
    public async Task Bytes_and_headers_survive_a_round_trip()
    {
        (IReplicatedLog source, IReplicatedLog target) = (await StartLogAsync(), await StartLogAsync());
        Random random = new(1);
        LogMessage[] messages =
        [
            .. Enumerable.Range(0, 130).Select(i => new LogMessage(
                RandomData(random, 1), Enumerable.Range(0, i % 65).ToDictionary(h => $"h{h}", h => $"é\"{h}"))),
        ];
        (await source.AppendBatchAsync(messages)).EnsureCommitted();
        (await source.TrimAsync(11)).EnsureCommitted();
        using MemoryStream file = new();

        Assert.Equal(new(120, 0, 130), await source.ExportAsync(file));
        Assert.Equal(new(120, 120, 0), await target.ImportAsync(Input(TextOf(file))));

        Assert.All((await target.ReadAsync(1).ToListAsync()).Zip(messages[10..]), pair =>
        {
            Assert.Equal(pair.Second.Value.ToArray(), pair.First.Value.ToArray());
            Assert.Equal(pair.Second.Headers, pair.First.Headers.Where(h => h.Key != ImportMark.Header).ToDictionary());
        });
        file.SetLength(0);
        await target.ExportAsync(file);
        Assert.DoesNotContain(ImportMark.Header, TextOf(file));
        Assert.Equal(new(120, 0, 120), await target.ImportAsync(Input(TextOf(file))));
        await Assert.ThrowsAsync<LogTrimmedException>(() => source.ExportAsync(file, new() { FromPosition = 10 }));
    }

    [Fact]
    public async Task Records_arrive_once_and_in_order_despite_crashes_late_batches_and_other_writers()
    {
        IReplicatedLog log = await StartLogAsync();
        for (int seed = 0; seed < 10; seed++)
        {
            Random random = new(seed);
            ImportOptions options = new() { SearchFrom = (await log.GetInfoAsync()).LastPosition + 1 };
            Queue<Func<Task<LogAppendResult>>> late = [];
            IReplicatedLog faulty = InterceptedLog.Of(log, async append =>
            {
                await (random.Next(2) == 0 && late.TryDequeue(out var earlier) ? earlier() : Task.CompletedTask);
                switch (random.Next(6))
                {
                    case 0:
                        await log.AppendStringAsync("other");
                        break;
                    case 1:
                        await append();
                        return new() { Outcome = WriteOutcome.Indeterminate };
                    case 2:
                        late.Enqueue(append);
                        throw new IOException("Crashed.");
                }

                return await append();
            });

            while (await Record.ExceptionAsync(() => faulty.ImportAsync(Input(Text), options)) is { } error)
            {
                Assert.IsType<IOException>(error);
            }

            await Task.WhenAll(late.Select(append => append()));
            Assert.Equal(new(20, 0, 20), await log.ImportAsync(Input(Text), options));
            Assert.Equal(Values, await log.ReadAsync(options.SearchFrom.Value)
                .Select(record => record.ReadString()).Where(value => value != "other").ToArrayAsync());
        }
    }

    [Fact]
    public async Task An_import_that_cannot_rule_out_duplicates_is_refused()
    {
        IReplicatedLog log = await StartLogAsync();
        await Task.WhenAll(log.ImportAsync(Input(Text)), log.ImportAsync(Input(Text)));

        await RefusedAsync("same first record", log, Text + """{"value":"more"}""");
        await log.TrimAsync(18);
        Assert.Equal(new(20, 0, 20), await log.ImportAsync(Input(Text)));
        await log.TrimAsync(21);
        await RefusedAsync("SearchFrom to 21", log, Text);
        Assert.Equal(new(20, 20, 0), await log.ImportAsync(Input(Text), new() { SearchFrom = 21 }));
    }

    [Fact]
    public async Task A_busy_log_does_not_stop_an_import_but_a_failover_does()
    {
        IReplicatedLog log = await StartLogAsync();
        IReplicatedLog busy = InterceptedLog.Of(log, async append =>
        {
            await log.AppendStringAsync("other");
            return await append();
        });
        IReplicatedLog promoted = InterceptedLog.Of(log, async append => await append() with { HistoryId = 77 });

        await Task.WhenAll(busy.ImportAsync(Input(Text)), busy.ImportAsync(Input(Text)));

        Assert.Equal(new(20, 0, 20), await busy.ImportAsync(Input(Text)));
        Assert.Equal(Values, await log.ReadAsync(1)
            .Select(record => record.ReadString()).Where(value => value != "other").ToArrayAsync());
        await RefusedAsync("promoted", promoted, Text);
    }

    [Fact]
    public async Task A_record_that_the_log_would_refuse_is_named_before_anything_is_written()
    {
        IReplicatedLog log = await StartLogAsync();
        string[] lines =
        [
            "{'value':''}", $"{{'value':'{new string('x', (1 << 20) + 1)}'}}", "{'value':1,'headers':{'a':1}}",
            $"{{'value':1,'headers':{{'a':'{1,16_384}'}}}}",
            $"{{'value':'{Values[0]}','headers':{{'a':'{1,16_383}'}}}}",
        ];
        foreach (string line in lines)
        {
            var error = await Assert.ThrowsAsync<ImportFormatException>(
                () => log.ImportAsync(Input(Text + line.Replace('\'', '"'))));
            Assert.Equal((21, 0), (error.Line, (await log.GetInfoAsync()).LastPosition));
        }
    }

    [Fact]
    public async Task Copied_and_lower_marks_do_not_change_the_progress()
    {
        (IReplicatedLog log, IReplicatedLog other) = (await StartLogAsync(), await StartLogAsync());
        await log.ImportAsync(Input(Text));
        var carriers = await log.ReadAsync(1).Where(record => record.Headers.Count > 0).ToListAsync();
        await log.AppendBatchAsync([new(carriers[0].Value, carriers[0].Headers)]);
        await other.AppendBatchAsync([new(carriers[^1].Value, carriers[^1].Headers)]);

        Assert.Equal(new(20, 0, 20), await log.ImportAsync(Input(Text)));
        Assert.Equal(new(20, 20, 0), await other.ImportAsync(Input(Text)));

        await InterruptAsync(log, Text, new() { SearchFrom = 22 });
        Assert.Equal(new(20, 0, 20), await log.ImportAsync(Input(Text)));
    }

    [Fact]
    public async Task A_copy_is_not_repeated_after_its_source_was_trimmed()
    {
        (IReplicatedLog source, IReplicatedLog target) = (await StartLogAsync(), await StartLogAsync());
        await source.ImportAsync(Input(Text));
        await InterruptAsync(target, await ExportAsync(source), new());
        await source.TrimAsync(2);

        await RefusedAsync("position 5 is from another export of 'events'", target, await ExportAsync(source));

        await target.ImportAsync(Input(await ExportAsync(source, 6)), new() { SearchFrom = 6 });
        Assert.Equal(Values, await target.ReadAsync(1).Select(record => record.ReadString()).ToArrayAsync());
    }

    [Fact]
    public async Task Importing_whole_objects_checks_and_omits_the_frame()
    {
        (IReplicatedLog source, IReplicatedLog target) = (await StartLogAsync(), await StartLogAsync());
        ImportOptions whole = new() { ValueField = "." };
        Assert.Equal(new(3, 3, 0), await source.ImportAsync(
            Input("""{"export":true} {"export":{"kind":"log"}} {"export":{"kind":"end","records":1},"a":1}"""), whole));
        string text = await ExportAsync(source);

        var error = await Assert.ThrowsAsync<ImportFormatException>(
            () => target.ImportAsync(Input(text[..text.TrimEnd().LastIndexOf('\n')]), whole));

        Assert.Contains("cut off after 3 records", error.Message);
        Assert.Equal(new(3, 3, 0), await target.ImportAsync(Input(text), whole));
    }

    private static async Task<string> ExportAsync(IReplicatedLog log, long? from = null)
    {
        using MemoryStream file = new();
        await log.ExportAsync(file, new() { FromPosition = from });
        return TextOf(file);
    }

    /// <summary>Imports only the first batch.</summary>
    private static async Task InterruptAsync(IReplicatedLog log, string text, ImportOptions options)
    {
        IReplicatedLog crashing = InterceptedLog.Of(log, async append =>
            await append() is { Outcome: not WriteOutcome.Committed } result ? result : throw new IOException());
        await Assert.ThrowsAsync<IOException>(() => crashing.ImportAsync(Input(text), options));
    }

    private static async Task RefusedAsync(string message, IReplicatedLog log, string text) => Assert.Contains(
        message, (await Assert.ThrowsAsync<ReplicationException>(() => log.ImportAsync(Input(text)))).Message);

    private async Task<IReplicatedLog> StartLogAsync() =>
        (await StartNodeAsync()).Services.GetRequiredService<IReplicatedLog>();

    /// <summary>Lets a test decide whether and when a batch reaches the log.</summary>
    public class InterceptedLog : DispatchProxy
    {
        private Func<MethodInfo, object?[]?, object?>? _invoke;

        public static IReplicatedLog Of(
            IReplicatedLog log, Func<Func<Task<LogAppendResult>>, Task<LogAppendResult>> intercept)
        {
            IReplicatedLog proxy = Create<IReplicatedLog, InterceptedLog>();
            ((InterceptedLog)proxy)._invoke = (method, args) => args is [LogMessage[] batch, LogAppendCondition at, ..]
                ? new ValueTask<LogAppendResult>(intercept(() => log.TryAppendBatchAsync(batch, at).AsTask()))
                : method.Invoke(log, args);
            return proxy;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _invoke!(targetMethod!, args);
    }
}
