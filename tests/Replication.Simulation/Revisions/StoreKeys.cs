using System.Globalization;
using System.Text;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Revisions;

/// <summary>The keys that the store checkers see. They differ only after their padding.</summary>
internal sealed class StoreKeys(int count, int padding)
{
    // A range can end beyond the last key.
    private readonly byte[][] _keys =
    [
        .. Enumerable.Range(0, 2 * count).Select(number => Encoding.UTF8.GetBytes(
            string.Create(CultureInfo.InvariantCulture, $"k{new string('/', padding)}{number:000}"))),
    ];

    public static KeyRange All { get; } = KeyRange.Prefix("k");

    public byte[] Draw(RandomStream random) => Key(random.Below(count));

    /// <summary>Draws from every third key. The linearizability control can use only keys without leases.</summary>
    public byte[] DrawForLease(RandomStream random) => Key(random.Below(count) / 3 * 3);

    /// <summary>Draws from the other keys.</summary>
    public byte[] DrawWithoutLease(RandomStream random)
    {
        int number = random.Below(count);
        return Key(number % 3 == 0 ? Math.Abs(number - 1) % count : number);
    }

    public KeyRange DrawRange(RandomStream random)
    {
        int from = random.Below(count);
        return random.Chance(0.2) ? All : new KeyRange(Key(from), Key(from + (int)random.LogBetween(1, count)));
    }

    public IEnumerable<byte[]> In(KeyRange range) => _keys.Take(count).Where(key => range.Contains(key));

    private byte[] Key(int number) => _keys[number];
}
