using System.Globalization;
using System.Text;
using Replication.Kv;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Revisions;

/// <summary>The keys that the store checkers see.</summary>
internal sealed class StoreKeys(int count)
{
    public static KeyRange All { get; } = KeyRange.Prefix("k");

    public byte[] Draw(RandomStream random) => Key(random.Below(count));

    /// <summary>Draws from every third key. The linearizability control can use only keys without leases.</summary>
    public byte[] DrawForLease(RandomStream random) => Key(random.Below(count) / 3 * 3);

    public KeyRange DrawRange(RandomStream random)
    {
        int from = random.Below(count);
        return random.Chance(0.2) ? All : new KeyRange(Key(from), Key(from + (int)random.LogBetween(1, count)));
    }

    public IEnumerable<byte[]> In(KeyRange range) =>
        Enumerable.Range(0, count).Select(Key).Where(key => range.Contains(key));

    private static byte[] Key(int number) =>
        Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"k{number:000}"));
}
