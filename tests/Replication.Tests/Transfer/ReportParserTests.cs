using System.Text;
using System.Text.Json.Nodes;
using Replication.Geo;
using Replication.Patterns.Transfer;
using static Replication.Tests.Transfer.ReportFiles;

namespace Replication.Tests.Transfer;

public sealed class ReportParserTests
{
    [Fact]
    public async Task The_format_stays_as_it_is()
    {
        DivergentChange expiring = Change(8, "a", "1") with
        {
            ExpiresAt = new(2030, 1, 31, 12, 0, 0, TimeSpan.Zero),
            LeaseId = 5,
        };
        GoldenFile.AssertEqual("Transfer", "report.golden.txt",
        [
            .. await BranchAsync(99, 7, [expiring, Change(8, "b", "2") with { LeaseId = 6 }, Change(9, "a", null)]),
            .. await BranchAsync(
                99, 7, [Change(8, "", "r") with { Headers = new Dictionary<string, string> { ["h"] = "1" } }], 3),
        ]);
    }

    [Fact]
    public async Task A_report_is_read_back_and_a_damaged_one_is_refused_or_read_unchanged()
    {
        for (int seed = 0; seed < TestSize.Of(60, 300); seed++)
        {
            Random random = new(seed);
            bool isLog = seed % 3 == 0;
            DivergentChange[] changes =
                [.. Enumerable.Range(0, random.Next(2, 9)).Select(at => RandomChange(random, 10 + (at / 2), isLog))];
            string[] lines = await BranchAsync(random.NextInt64(), 9, changes, seed % 2 == 0 ? null : seed);
            string[] expected = Array.ConvertAll(changes, each => Describe(each));
            string text = string.Join('\n', lines);
            int line = random.Next(lines.Length - 1);
            Assert.Equal(expected, await ReadAsync(text, isLog));
            Assert.Equal(expected, await ReadAsync(new JsonArray([.. lines.Select(each => new JsonObject(
                JsonNode.Parse(each)!.AsObject().Reverse().Select(
                    field => KeyValuePair.Create(field.Key, field.Value?.DeepClone()))))]).ToString(), isLog));

            string[][] damaged =
            [
                lines[..(line + 1)], lines[(line + 1)..], [.. lines[..line], .. lines[(line + 1)..]],
                [.. lines[..(line + 1)], .. lines[line..]],
                [.. lines[..line], lines[line + 1], lines[line], .. lines[(line + 2)..]],
                [text[..random.Next(lines[0].Length, text.Length)]],
            ];
            foreach (string[] each in damaged)
            {
                await Assert.ThrowsAsync<ImportFormatException>(() => ReadAsync(string.Join('\n', each), isLog));
            }

            for (int edit = 0; edit < 10; edit++)
            {
                char[] edited = text.ToCharArray();
                edited[random.Next(edited.Length)] = random.GetItems<char>("019ax-.\"{}, \\", 1)[0];
                string[]? read = null;
                Exception? error = await Record.ExceptionAsync(async () => read = await ReadAsync(new(edited), isLog));
                Assert.True(error is ImportFormatException || expected.SequenceEqual(read ?? []), $"{seed}: {error}");
            }
        }
    }

    [Theory]
    [InlineData("\"format\":1", "\"format\":2", false, "has format 2")]
    [InlineData("\"revision\":8", "\"revision\":-8", false, "'revision' is '-8'")]
    [InlineData("\"value\":\"1\"", "\"value\":\"2\"", false, "checksum does not match")]
    [InlineData("put", "append", false, "type 'append'")]
    [InlineData("put", "put", true, "report of a store")]
    public async Task An_error_names_its_cause(string text, string replacement, bool isLog, string expected)
    {
        string line = (await BranchAsync(99, 7, [Change(8, "a", "1")]))[0];

        var error = await Assert.ThrowsAsync<ImportFormatException>(
            () => ReadAsync(line.Replace(text, replacement, StringComparison.Ordinal), isLog));

        Assert.Matches($"^Line 1: .*{expected}", error.Message);
    }

    private static DivergentChange RandomChange(Random random, long revision, bool isLog)
    {
        bool isDelete = !isLog && random.Next(4) == 0;
        bool hasLease = !isLog && !isDelete && random.Next(2) == 0;
        return new(revision, new(revision << 50), isLog ? default : Bytes(), isDelete ? default : Bytes(), isDelete)
        {
            LeaseId = hasLease ? random.NextInt64() : 0,
            ExpiresAt = hasLease && random.Next(2) == 0
                ? DateTimeOffset.FromUnixTimeMilliseconds(random.NextInt64(1L << 40, 1L << 45))
                : null,
            Headers = Enumerable.Range(0, isLog ? random.Next(3) : 0).ToDictionary(at => $"h{at}", _ => Text()),
        };

        string Text() =>
            string.Concat(random.GetItems(["a", "\"", "\\", "\n", "é", "😀", "<", "\0"], random.Next(1, 6)));

        byte[] Bytes() => random.Next(3) == 0 ? [0xFF, (byte)random.Next(256)] : Encoding.UTF8.GetBytes(Text());
    }

    private static string Describe(DivergentChange change) => ReportExport.ToJson(0, change).ToJsonString();

    private static async Task<string[]> ReadAsync(string text, bool isLog)
    {
        using Collector import = new(isLog);
        await JsonInput.ReadAsync(Input([text]), import, bufferBytes: 64);
        Reports reports = Assert.IsType<Reports>(import.DivergenceReports);
        await import.CompleteAsync(default);
        return [.. reports.Changes];
    }

    private sealed class Collector(bool isLog) : Import(new(), 1)
    {
        public override void Add(
            long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
            Dictionary<string, string>? headers = null) => Records++;

        protected override ReportImport CreateReportImport() => new Reports(isLog);

        protected override Task CheckAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        protected override Task WriteAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class Reports(bool isLog) : ReportImport(new() { AllowUnproven = true })
    {
        public List<string> Changes { get; } = [];

        public override ImportSummary Summary => new(0, 0);

        public override bool IsLog => isLog;

        protected override Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken)
        {
            Changes.AddRange(report.ReadRevisions(isLog, cancellationToken).SelectMany(each => each).Select(
                each => Describe(
                    new(each.Revision, each.Timestamp, isLog ? default : each.Key, each.Record.Value, each.IsDelete)
                    {
                        LeaseId = each.LeaseId,
                        ExpiresAt = each.ExpiresAt,
                        Headers = (isLog ? each.Record.DecodeHeaders() : null) ?? [],
                    })));
            return Task.FromResult(() => Task.CompletedTask);
        }
    }
}
