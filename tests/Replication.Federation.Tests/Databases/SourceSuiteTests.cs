using System.Collections.Concurrent;
using System.IO.Enumeration;
using System.Text;
using Replication.Testing.Conformance;

namespace Replication.Federation.Tests.Databases;

public sealed class SourceSuiteTests
{
    [Fact]
    public Task A_correct_source_passes() => Suite("none").RunAllAsync();

    [Theory]
    [InlineData("ignores case", "A get")]
    [InlineData("expands wildcards", "A get")]
    [InlineData("hides empty values", "A get")]
    [InlineData("sorts by UTF-16", "Pages")]
    [InlineData("stops after a page", "Pages")]
    [InlineData("ignores the limit", "Pages")]
    [InlineData("cuts bounds at NUL", "Pages")]
    [InlineData("declares reverse scans", "Pages")]
    [InlineData("includes the end", "Range bounds")]
    [InlineData("decodes bounds", "Range bounds")]
    [InlineData("lowers the level", "Declared levels")]
    [InlineData("overstates the level", "Declared levels")]
    [InlineData("caches values", "Reads see")]
    [InlineData("reuses its buffer", "Concurrent")]
    [InlineData("ignores cancellation", "Cancelled")]
    [InlineData("swallows get errors", "A failure")]
    [InlineData("swallows scan errors", "A failure")]
    public async Task A_faulty_source_fails_the_case_for_its_fault(string fault, string expectedCase) =>
        Assert.StartsWith(
            expectedCase, (await Assert.ThrowsAsync<ConformanceException>(Suite(fault).RunAllAsync)).Message);

    private static FederatedSourceSuite Suite(string fault) => new(() =>
    {
        FaultySource source = new(fault);
        return Task.FromResult(new SourceUnderTest(source,
            (key, value) => Task.FromResult(source.Data[key] = value), () => Task.FromResult(source.IsDown = true)));
    });

    private sealed class FaultySource(string fault) : IFederatedSource
    {
        private readonly ConcurrentDictionary<string, string?> _cache = [];
        private readonly byte[] _buffer = new byte[64];

        public Dictionary<string, string?> Data { get; } = [];

        public bool IsDown { get; set; }

        public SourceCapabilities Capabilities => new(
            fault == "declares reverse scans" ? ScanSupport.ForwardAndReverse : ScanSupport.Forward,
            fault == "overstates the level" ? ReadLevel.Eventual : ReadLevel.Linearizable);

        public ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken)
        {
            string name = Encoding.UTF8.GetString(key.Span);
            string? value = Rows("swallows get errors", cancellationToken).FirstOrDefault(row => fault switch
            {
                "ignores case" => row.Key.Equals(name, StringComparison.OrdinalIgnoreCase),
                "expands wildcards" => FileSystemName.MatchesSimpleExpression(name, row.Key, false),
                _ => row.Key == name,
            }).Value;
            value = fault == "caches values" ? _cache.GetOrAdd(name, value) : value;
            byte[] buffer = fault == "reuses its buffer" ? _buffer : new byte[64];
            return new(new KeyValueReadResult
            {
                Found = fault == "hides empty values" ? value?.Length > 0 : value is not null,
                Value = buffer.AsMemory(0, Encoding.UTF8.GetBytes(value, buffer)),
                Level = fault == "lowers the level" ? ReadLevel.Eventual : ReadLevel.Linearizable,
            });
        }

        public ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
            CancellationToken cancellationToken)
        {
            from = fault == "cuts bounds at NUL" ? from.TrimEnd((byte)0) : from;
            from = fault == "decodes bounds" ? Utf8(Encoding.UTF8.GetString(from.Span)) : from;
            to = fault == "includes the end" && !to.IsEmpty ? (byte[])[.. to.Span, 0] : to;
            limit = fault == "ignores the limit" ? int.MaxValue : limit;
            KeyValueItem[] items =
            [
                .. Rows("swallows scan errors", cancellationToken)
                    .Where(row => new KeyRange(from, to).Contains(Utf8(row.Key)))
                    .OrderBy(row => fault == "sorts by UTF-16" ? row.Key : Convert.ToHexString(Utf8(row.Key)),
                        StringComparer.Ordinal)
                    .Select(row => new KeyValueItem { Key = Utf8(row.Key), Value = Utf8(row.Value!) }),
            ];
            bool hasMore = items.Length > limit && fault != "stops after a page";
            return new(new KeyValuePage { Items = [.. items.Take(limit)], HasMore = hasMore });
        }

        private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

        private IEnumerable<KeyValuePair<string, string?>> Rows(string swallowing, CancellationToken token)
        {
            (fault == "ignores cancellation" ? default : token).ThrowIfCancellationRequested();
            return !IsDown ? Data.Where(row => row.Value is not null)
                : fault == swallowing ? [] : throw new IOException("The database is down.");
        }
    }
}
