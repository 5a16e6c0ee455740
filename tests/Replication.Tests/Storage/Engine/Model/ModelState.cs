using System.Collections.Immutable;
using System.Text;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Tests.Storage.Engine.Model;

internal sealed record ModelRow(byte[] Value, long Index, KeyRevisions Revisions);

/// <summary>The rows and records of a key space. Each character of a key stands for one byte.</summary>
internal sealed record ModelSpace(ImmutableSortedDictionary<string, ModelRow> Rows, long First, long Next);

/// <summary>What an engine must hold after an entry.</summary>
internal sealed record ModelState(long Index, ImmutableArray<ModelSpace> Spaces)
{
    public const int SpaceCount = (int)KeySpace.Local + 1;

    private static readonly ModelSpace EmptySpace =
        new(ImmutableSortedDictionary.Create<string, ModelRow>(StringComparer.Ordinal), 0, 0);

    public static ModelState Empty { get; } = new(0, [.. Enumerable.Repeat(EmptySpace, SpaceCount)]);

    public LogId Id => Index == 0 ? LogId.Zero : new(new Term(1), new LogIndex(Index));

    public ModelSpace this[KeySpace space] => Spaces[(int)space];

    public static byte[] BytesOf(string key) => Encoding.Latin1.GetBytes(key);

    public static string TextOf(ReadOnlySpan<byte> key) => Encoding.Latin1.GetString(key);

    public static string RecordKey(long position) => TextOf(StreamBounds.KeyOf(position));

    public static HybridTimestamp TimeOf(long index) => new(1000 * index);

    public ModelState With(KeySpace space, ModelSpace content) =>
        this with { Spaces = Spaces.SetItem((int)space, content) };

    public void CheckAll(EngineSnapshot snapshot)
    {
        Assert.Equal(Index, snapshot.Id.Index.Value);
        for (KeySpace space = 0; (int)space < SpaceCount; space++)
        {
            Row[] rows = [.. snapshot.Rows(space, default, default)];
            Assert.True(this[space].Rows.Keys.SequenceEqual(rows.Select(row => TextOf(row.Key.Span))), "other keys");
            Assert.Equal(this[space].Next - this[space].First, snapshot.BoundsOf(space).Count);
            foreach (Row row in rows)
            {
                CheckRow(space, TextOf(row.Key.Span), row, found => snapshot.RecordOf(found).Value);
            }
        }
    }

    public void CheckRow(KeySpace space, string key, Row? actual, Func<Row, ReadOnlyMemory<byte>> valueOf)
    {
        bool isEqual = this[space].Rows.TryGetValue(key, out ModelRow? expected)
            ? actual is { } row && row.Index.Value == expected.Index && row.Timestamp == TimeOf(expected.Index)
                && row.Revisions == expected.Revisions && row.ValueBytes == expected.Value.Length
                && TextOf(row.Key.Span) == key && valueOf(row).Span.SequenceEqual(expected.Value)
            : actual is null;
        if (!isEqual)
        {
            Assert.Fail($"At entry {Index}, {space} key {Convert.ToHexString(BytesOf(key))} should be that of entry "
                + $"'{expected?.Index}', and is that of '{actual?.Index}'.");
        }
    }

    /// <summary>Seeks and walks a few times with one cursor over a random range.</summary>
    public void CheckCursor(EngineSnapshot snapshot, KeySpace space, Random random, Func<string> drawKey)
    {
        (string from, string before, bool reverse) = (Bound(), Bound(), random.Next(2) == 0);
        string[] range = [.. this[space].Rows.Keys.Where(key => IsFrom(key, from) && IsBefore(key, before))];
        using Cursor cursor = snapshot.OpenCursor(space, BytesOf(from), BytesOf(before), reverse);
        for (int seeks = 0; seeks < 3; seeks++)
        {
            string target = Bound();
            Queue<string> expected = new(reverse
                ? range.Where(key => IsBefore(key, target)).Reverse()
                : range.Where(key => IsFrom(key, target)));
            bool hasRow = cursor.Seek(BytesOf(target));
            for (int steps = random.Next(40); steps > 0 && hasRow; steps--, hasRow = cursor.MoveNext())
            {
                Row row = new(space, cursor.Key.ToArray(), cursor.Content.ToArray(), isBorrowed: false);
                CheckRow(space, expected.Dequeue(), row, found => snapshot.RecordOf(found).Value);
            }

            Assert.Equal(expected.Count > 0, hasRow);
        }

        string Bound() => random.Next(2) == 0 ? string.Empty : drawKey();
    }

    private static bool IsFrom(string key, string from) => string.CompareOrdinal(key, from) >= 0;

    private static bool IsBefore(string key, string before) => before.Length == 0 || !IsFrom(key, before);
}
