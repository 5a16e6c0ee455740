using System.Globalization;
using System.Text;
using Replication.Federation.Databases;

namespace Replication.Federation.Tests.Databases;

/// <summary>A translated bound must split the keys exactly as its bytes do.</summary>
public sealed class SqlKeysTests
{
    private readonly Random _random = new(1);

    [Fact]
    public void Text_bounds_select_the_same_keys_as_their_bytes()
    {
        string[] edges = ["", "\u0001", "\u007f", "\u0080", "\u07ff", "\ud7ff", "\ue000", "\uffff", "\U0010ffff"];
        string[] keys = [.. from a in edges from b in edges from c in edges.Take(2) select a + b + c];
        foreach (byte[] bound in Bounds(keys))
        {
            string? ceiling = SqlKeys.TextCeiling(bound);
            Assert.DoesNotContain('\0', ceiling ?? "");
            Assert.Equal(From(keys, bound), ceiling is null ? [] : From(keys, Encoding.UTF8.GetBytes(ceiling)));
        }
    }

    [Fact]
    public void Uuid_bounds_select_the_same_keys_as_their_bytes()
    {
        Guid[] uuids =
        [
            Guid.Empty, Guid.AllBitsSet,
            .. Enumerable.Range(0, 50).Select(_ => new Guid(_random.GetString("09af", 32))),
        ];
        string[] keys = [.. uuids.Select(uuid => $"{uuid}")];
        foreach (byte[] bound in Bounds(keys))
        {
            Guid? ceiling = SqlKeys.UuidCeiling(bound);
            Assert.Equal(From(keys, bound), uuids.Where(uuid => uuid >= ceiling).Select(uuid => $"{uuid}"));
        }
    }

    [Fact]
    public void Integer_intervals_hold_each_key_of_the_range_once()
    {
        long[] numbers =
        [
            long.MinValue, long.MaxValue, .. Enumerable.Range(-11, 23),
            .. Enumerable.Range(0, 50).Select(shift => _random.NextInt64(long.MinValue, long.MaxValue) >> shift),
        ];
        string[] keys = [.. numbers.Select(SqlKeys.Spell)];
        foreach ((byte[] from, byte[] to) in Bounds(keys).Zip(Bounds(keys)))
        {
            List<(long Min, long Max)> intervals = SqlKeys.IntegerIntervals(from, to);
            Assert.Equal(
                From(keys, from).Except(to.Length == 0 ? [] : From(keys, to)),
                numbers.SelectMany(n => intervals.Where(i => i.Min <= n && n <= i.Max).Select(_ => SqlKeys.Spell(n))));
        }
    }

    [Fact]
    public void Integer_runs_reach_38_digits()
    {
        Int128 max = Int128.Parse(new string('9', 38), CultureInfo.InvariantCulture);
        Int128[] numbers = [-max, max, 0, ulong.MaxValue, .. Enumerable.Range(1, 30).Select(n => max >> (4 * n))];
        string[] keys = [.. numbers.Select(n => n.ToString(CultureInfo.InvariantCulture))];
        foreach ((byte[] from, byte[] to) in Bounds(keys).Zip(Bounds(keys)))
        {
            List<(Int128 Min, Int128 Max)> runs = SqlKeys.IntegerRuns(from, to, -max, max);
            Assert.Equal(
                From(keys, from).Except(to.Length == 0 ? [] : From(keys, to)),
                keys.Where((_, i) => runs.Count(run => run.Min <= numbers[i] && numbers[i] <= run.Max) == 1));
        }
    }

    private static IEnumerable<string> From(string[] keys, byte[] bound) =>
        keys.Where(key => Encoding.UTF8.GetBytes(key).SequenceCompareTo(bound) >= 0);

    // The start of a key, followed by up to two other bytes.
    private IEnumerable<byte[]> Bounds(string[] keys) => _random.GetItems(keys, 1000)
        .Select(key => Encoding.UTF8.GetBytes(key))
        .Select(key => (byte[])
        [
            .. key[.._random.Next(key.Length + 1)],
            .. _random.GetItems<byte>([0, 1, .. "-09:ag"u8, 0x80, 0xa0, 0xc0, 0xed, 0xf4, 0xff], _random.Next(3)),
        ]);
}
