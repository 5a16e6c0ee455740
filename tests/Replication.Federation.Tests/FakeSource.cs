using System.Text;

namespace Replication.Federation.Tests;

/// <summary>A source that fails or hangs on demand. Its strings are Latin-1, so they can hold any byte.</summary>
internal sealed class FakeSource(params IEnumerable<string> keys) : IFederatedSource
{
    private int _calls;

    public SortedDictionary<string, string> Data { get; init; } =
        new(keys.Distinct().ToDictionary(key => key), StringComparer.Ordinal);

    public SourceCapabilities Capabilities { get; init; } =
        new(ScanSupport.ForwardAndReverse, ReadLevel.Linearizable, ReadLevel.Eventual);

    public Func<ReadLevel, Task> Before { get; set; } = _ => Task.CompletedTask;

    public Func<KeyValuePage, KeyValuePage> Distort { get; init; } = page => page;

    public TimeSpan? Lag { get; set; }

    public int MaxPage { get; init; } = int.MaxValue;

    public int Calls => _calls;

    public CancellationToken LastToken { get; private set; }

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    public static Task Hang(ReadLevel level) => new TaskCompletionSource().Task;

    public static Task Fail(ReadLevel level) => Task.FromException(new IOException("password=secret"));

    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        KeyValuePage page = await ReadRangeAsync(new(KeyRange.Key(key)), consistency, cancellationToken);
        return new()
        {
            Found = page.Count > 0,
            Value = page.Items.SingleOrDefault().Value,
            Level = page.Level,
            Omission = page.Omission,
        };
    }

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        ReadRangeAsync(new(new KeyRange(from, to)) { Limit = limit }, consistency, cancellationToken);

    public async ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _calls);
        LastToken = cancellationToken;
        await Before(consistency.Level);
        KeyValueItem[] items =
        [
            .. (query.Reverse ? Data.Reverse() : Data).Where(pair => query.Range.Contains(Bytes(pair.Key)))
                .Select(pair => new KeyValueItem { Key = Bytes(pair.Key), Value = Bytes(pair.Value) }),
        ];
        int count = Math.Min(items.Length, Math.Min(query.Limit, MaxPage));
        return Distort(new() { Items = items[..count], HasMore = count < items.Length, Level = consistency.Level });
    }
}
