using System.Text;
using Replication.Kv.Leases;

namespace Replication.Backup.Format;

/// <summary>What follows the changes in an incremental backup of an upgraded store: the balances of its keys' own
/// leases. Each frame is a count and that many numbers, all 7-bit encoded. An empty frame ends the data.</summary>
internal static class LeaseFrames
{
    private const int LeasesPerFrame = 1024;
    private const int MaxNumbers = 1 << 16;

    public static void Write(Stream destination, IEnumerable<LeaseBalance> balances)
    {
        using MemoryStream frame = new();
        using BinaryWriter writer = new(frame);
        foreach (long[] numbers in balances.Chunk(LeasesPerFrame).Select(LeaseBalance.ToNumbers).Append([]))
        {
            writer.Write7BitEncodedInt(numbers.Length);
            Array.ForEach(numbers, writer.Write7BitEncodedInt64);
            destination.Write(frame.GetBuffer().AsSpan(0, (int)frame.Length));
            frame.SetLength(0);
        }
    }

    /// <exception cref="InvalidDataException">The frame is malformed.</exception>
    public static LeaseBalance[] Read(Stream source)
    {
        using BinaryReader reader = new(source, Encoding.UTF8, leaveOpen: true);
        try
        {
            int count = reader.Read7BitEncodedInt();
            long[] numbers = count is >= 0 and <= MaxNumbers ? new long[count] : throw new InvalidDataException();
            for (int i = 0; i < count; i++)
            {
                numbers[i] = reader.Read7BitEncodedInt64();
            }

            return LeaseBalance.FromNumbers(numbers) ?? throw new InvalidDataException();
        }
        catch (FormatException error)
        {
            throw new InvalidDataException(error.Message, error);
        }
    }
}
