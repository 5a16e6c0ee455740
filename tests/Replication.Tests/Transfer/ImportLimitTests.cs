using System.Text;
using Replication.Patterns.Transfer;

namespace Replication.Tests.Transfer;

[Trait("Size", "Large")]
public sealed class ImportLimitTests
{
    [Theory]
    [InlineData("""{"key":"a","value":[""", "0,", "0]}")]
    [InlineData("""{"key":"a","value":[""", "{},", "0]}")]
    [InlineData("""{"key":"a","value":["\n""", "\u007f", "\"]}")]
    [InlineData("""{"key":"a","value":t""", "x", "}")]
    [InlineData("""{"key":"a","ttlMs":1""", "0", "}")]
    [InlineData("{\"key\":\"a\",\"", "x", "\":1}")]
    [InlineData("""{"value":"a","key":[""", "0,", "0]}")]
    [InlineData("""{"export":{""", "\"a\":0,", "\"a\":0}}")]
    [InlineData("{\"export\":{\"format\":\"", "x", "\"}}")]
    public void A_wide_record_gets_a_short_refusal_with_little_memory(string start, string part, string end)
    {
        string line = start + new StringBuilder().Insert(0, part, (14 << 20) / part.Length) + end;
        using MemoryStream input = new(Encoding.UTF8.GetBytes(line));
        using Sink import = new();
        long before = GC.GetAllocatedBytesForCurrentThread();

        Task read = JsonInput.ReadAsync(input, import);

        var error = Assert.IsType<ImportFormatException>(read.Exception?.InnerException);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 160 << 20);
        Assert.Equal(1, error.Line);
        Assert.InRange(error.Message.Length + (error.InnerException?.Message.Length ?? 0), 1, 600);
    }

    private sealed class Sink() : Import(new(), 1)
    {
        public override void Add(
            long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
            Dictionary<string, string>? headers = null) => Stage(line, expiry, key, value);

        protected override Task CheckAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

        protected override Task WriteAsync(CancellationToken cancellationToken) => throw new NotSupportedException();
    }
}
