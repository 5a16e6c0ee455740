using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using Replication.Federation.Databases;
using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>The rows of a read, the state in which the server was, and why keys were skipped.</summary>
internal sealed record RedisRows(PageBuilder Page, ServerState State, string? Omission);

/// <summary>Reads the keys of a mapping from one server. Thread-safe.</summary>
internal sealed class KeyReader(RedisSourceOptions options)
{
    private static readonly Comparer<byte[]> ByteOrder = Comparer<byte[]>.Create((a, b) => a.SequenceCompareTo(b));

    private readonly byte[] _prefix = Encoding.UTF8.GetBytes(options.KeyPrefix ?? "");
    private readonly string _index = options.Index ?? "";
    private readonly int _maxScanKeys = options.MaxScanKeys;
    private readonly bool _readsHashes = options.HashesAsJson, _skips = options.SkipOtherTypes;

    public Task<RedisRows> GetAsync(Evaluate evaluate, PageBuilder page) => ReadKeysAsync(evaluate, page, [page.From]);

    public async Task<RedisRows> ScanIndexAsync(Evaluate evaluate, PageBuilder page) => Fill(
        page, await evaluate(ReadScripts.Index, [_index], Arguments(page, [page.From, page.To])).ConfigureAwait(false));

    /// <summary>Lists the range in short steps, and then reads its first keys. Other clients run in between.</summary>
    public async Task<RedisRows> ScanAllAsync(Evaluate evaluate, PageBuilder page, CancellationToken token)
    {
        (List<byte[]> keys, ServerState state) = await ListAsync(evaluate, page, token).ConfigureAwait(false);
        keys.Sort(ByteOrder);
        string? omission = null;

        // SCAN may return a name more than once.
        foreach (byte[][] batch in keys.Where((key, i) => i == 0 || !key.SequenceEqual(keys[i - 1]))
            .Chunk(PageBuilder.MaxItems + 1))
        {
            token.ThrowIfCancellationRequested();
            RedisRows rows = await ReadKeysAsync(evaluate, page, batch).ConfigureAwait(false);
            (state, omission) = (state.Then(rows.State), omission ?? rows.Omission);
            if (page.HasMore)
            {
                break;
            }
        }

        return new(page, state, omission);
    }

    // Redis keeps no order of fields. Sorted, equal hashes have equal values.
    private static byte[] Json(RedisResult hash)
    {
        ArrayBufferWriter<byte> buffer = new();
        using Utf8JsonWriter json = new(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        json.WriteStartObject();
        foreach (byte[][] field in ((byte[][])hash!).Chunk(2).OrderBy(field => field[0], ByteOrder))
        {
            if (!Utf8.IsValid(field[0]) || !Utf8.IsValid(field[1]))
            {
                throw new NotSupportedException("A Redis hash has a field that is not UTF-8, which JSON cannot hold. "
                    + "Choose a KeyPrefix or an Index without it.");
            }

            json.WriteString(field[0], field[1]);
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private RedisRows Fill(PageBuilder page, RedisResult reply)
    {
        bool hasRoom = true;
        for (int i = 2; hasRoom && i < reply.Length; i += 2)
        {
            byte[] value = reply[i + 1].Resp2Type == ResultType.Array ? Json(reply[i + 1]) : (byte[])reply[i + 1]!;
            hasRoom = page.TryAdd((byte[])reply[i]!, value);
        }

        string? omission = (int)reply[1] == 0 ? null
            : _readsHashes ? "it skips Redis keys that are neither strings nor hashes"
            : "it skips Redis keys that are not strings";
        return new(page, ServerState.Of(reply), omission);
    }

    private async Task<RedisRows> ReadKeysAsync(Evaluate evaluate, PageBuilder page, byte[][] keys) => Fill(
        page,
        await evaluate(ReadScripts.Keys, [.. keys.Select(key => (byte[])[.. _prefix, .. key])], Arguments(page, keys))
            .ConfigureAwait(false));

    private RedisValue[] Arguments(PageBuilder page, byte[][] rest) =>
    [
        _prefix, _index, page.Rows - page.Count, PageBuilder.MaxBytes,
        page.KeysOnly ? 1 : 0, _readsHashes ? 1 : 0, _skips ? 1 : 0, .. rest,
    ];

    private async Task<(List<byte[]> Keys, ServerState State)> ListAsync(
        Evaluate evaluate, PageBuilder page, CancellationToken token)
    {
        byte[] start = [.. _prefix, .. page.From.AsSpan(0, page.From.CommonPrefixLength(page.To))];
        byte[] pattern = [.. start.SelectMany(literal => (byte[])[(byte)'\\', literal]), (byte)'*'];
        List<byte[]> keys = [];
        ServerState? state = null;
        string? process = null;
        string cursor = "0";
        do
        {
            token.ThrowIfCancellationRequested();
            RedisResult step =
                await evaluate(ReadScripts.List, [], [cursor, pattern, _maxScanKeys]).ConfigureAwait(false);

            // Another process would accept the cursor, and leave out keys.
            process ??= (string)step[1]!;
            if (process != (string)step[1]!)
            {
                throw new ReplicationException("Redis restarted or failed over during the scan. Try again.");
            }

            state = state?.Then(ServerState.Of(step)) ?? ServerState.Of(step);
            cursor = (string)step[2]!;
            keys.AddRange(((byte[][])step[3]!).Select(name => name[_prefix.Length..]).Where(key =>
                key.SequenceCompareTo(page.From) >= 0 && (page.To.Length == 0 || key.SequenceCompareTo(page.To) < 0)));
        }
        while (cursor != "0");
        return (keys, state);
    }
}
