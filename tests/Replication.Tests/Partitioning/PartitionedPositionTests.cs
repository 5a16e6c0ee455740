using System.Buffers.Text;
using System.IO.Hashing;
using System.Text.Json;

namespace Replication.Tests.Partitioning;

public sealed class PartitionedPositionTests
{
    [Fact]
    public void Text_and_json_round_trip_and_damage_is_refused() => Assert.All(Enumerable.Range(0, 300), seed =>
    {
        Random random = new(seed);
        PartitionedPosition position = Next(random, seed < 3 ? 1024 : random.Next(1, 40));
        string text = $"{position}";
        int at = random.Next(text.Length);

        Assert.Equal(position, PartitionedPosition.Parse($" {text}\r\n"));
        Assert.Equal(position, JsonSerializer.Deserialize<PartitionedPosition>(JsonSerializer.Serialize(position)));
        Assert.All(
            [null, text[..at], text + "AAAA", $"{text[..at]}{(text[at] == 'A' ? 'B' : 'A')}{text[(at + 1)..]}",
                random.GetString("Aa0-_=é ,", at)],
            damaged => Assert.False(PartitionedPosition.TryParse(damaged, out _)));
    });

    [Fact]
    public void Any_bytes_with_a_valid_checksum_are_refused_or_usable() => Assert.All(Enumerable.Range(0, 3000), seed =>
    {
        Random random = new(seed);
        byte[] body = Base64Url.DecodeFromChars($"{Next(random, 3)}")[..^4];
        body[random.Next(body.Length)] = (byte)random.Next(256);

        if (PartitionedPosition.TryParse(Base64Url.EncodeToString([.. body, .. Crc32.Hash(body)]), out var parsed))
        {
            Assert.True(LogCursor.PositionAfter(parsed.CursorOf(0)) > 0);
        }
    });

    [Fact]
    public void Merging_keeps_the_later_position_of_each_partition()
    {
        var none = PartitionedPosition.OfStore("s", 3);
        PartitionedPosition left = none.With(0, At(5)).With(1, At(2));
        PartitionedPosition right = none.With(1, At(4)).With(2, At(1));

        Assert.Equal(right.With(0, At(5)), left.Merge(right));
        Assert.Equal(left.Merge(right), right.Merge(left));
        Assert.Throws<ArgumentException>(() => left.Merge(PartitionedPosition.OfStore("t", 3)));

        static LogCursor At(long revision) => new(7, revision, default);
    }

    private static PartitionedPosition Next(Random random, int count) => PartitionedPosition.OfLog(
        "log", [.. Enumerable.Range(0, count).Select(_ => count < 1024 && random.Next(4) == 0
            ? default
            : new LogCursor(random.NextInt64(), random.NextInt64(), new(random.NextInt64())))]);
}
