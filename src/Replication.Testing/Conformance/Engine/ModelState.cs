using System.Collections.Immutable;
using System.Text;
using Replication.Hosting;

namespace Replication.Testing.Conformance.Engine;

/// <summary>What an engine must hold after one entry, kept in a persistent sorted dictionary.</summary>
internal sealed record ModelState(LogId Id, HybridTimestamp Timestamp, ImmutableSortedDictionary<string,
    ModelValue> Keys)
{
    public static ModelState Empty { get; } =
        new(LogId.Zero, default, ImmutableSortedDictionary.Create<string, ModelValue>(StringComparer.Ordinal));

    public ModelState Apply(LogId id, HybridTimestamp timestamp, IEnumerable<KeyValueMutation> mutations)
    {
        var keys = Keys.ToBuilder();
        foreach (KeyValueMutation mutation in mutations)
        {
            string key = Encoding.ASCII.GetString(mutation.Key.Span);
            if (mutation.IsDelete)
            {
                keys.Remove(key);
            }
            else
            {
                keys[key] = new ModelValue(mutation.Value.ToArray(), id.Index, timestamp);
            }
        }

        return new ModelState(id, timestamp, keys.ToImmutable());
    }

    /// <summary>Asserts that a snapshot holds exactly this state: by a scan of all, and by reads of single keys, some
    /// of them absent.</summary>
    public void AssertEquals(IKeyValueSnapshot snapshot, IEnumerable<string> probes)
    {
        Expect.Equal(Id, snapshot.Id);
        Expect.Equal(Timestamp, snapshot.Timestamp);
        AssertScan(snapshot, string.Empty, string.Empty);
        foreach (string key in probes)
        {
            bool found = snapshot.TryGet(Encoding.ASCII.GetBytes(key), out KeyValueRecord record);
            Expect.Equal(Keys.ContainsKey(key), found);
            if (found)
            {
                Expect.Equal((key, Keys[key]), Of(record));

                // The first read may have come from disk and filled the cache.
                Expect.That(snapshot.TryGet(record.Key.Span, out KeyValueRecord again));
                Expect.Equal((key, Keys[key]), Of(again));
            }
        }
    }

    /// <summary>Gets the keys in order, as another node would send them: the bytes of each are gone when the next one
    /// is taken.</summary>
    public IEnumerable<KeyValueRecord> Records()
    {
        foreach ((string name, ModelValue held) in Keys)
        {
            byte[] key = Encoding.ASCII.GetBytes(name);
            byte[] value = held.Bytes.ToArray();
            yield return new KeyValueRecord(key, value, held.Version, held.Timestamp);
            key.AsSpan().Fill(0xA5);
            value.AsSpan().Fill(0xA5);
        }
    }

    public void AssertScan(IKeyValueSnapshot snapshot, string from, string to)
    {
        IEnumerable<(string, ModelValue)> expected = Keys
            .Where(pair =>
                string.CompareOrdinal(pair.Key, from) >= 0
                && (to.Length == 0 || string.CompareOrdinal(pair.Key, to) < 0))
            .Select(pair => (pair.Key, pair.Value));
        Expect.Sequence(expected, snapshot.Scan(Encoding.ASCII.GetBytes(from), Encoding.ASCII.GetBytes(to)).Select(Of));
    }

    public static (string Key, ModelValue Value) Of(KeyValueRecord record) =>
        (Encoding.ASCII.GetString(record.Key.Span),
            new ModelValue(record.Value.ToArray(), record.Version, record.Timestamp));
}

/// <summary>A value with the entry that wrote it.</summary>
internal sealed record ModelValue(ReadOnlyMemory<byte> Bytes, LogIndex Version, HybridTimestamp Timestamp)
{
    private const int ShownBytes = 128;

    public bool Equals(ModelValue? other) => other is not null
        && (Version, Timestamp) == (other.Version, other.Timestamp) && Bytes.Span.SequenceEqual(other.Bytes.Span);

    public override int GetHashCode() => Version.GetHashCode();

    public override string ToString() => $"{Bytes.Length} bytes of entry {Version} at {Timestamp.Value}: "
        + Convert.ToHexString(Bytes.Span[..Math.Min(Bytes.Length, ShownBytes)]);
}
