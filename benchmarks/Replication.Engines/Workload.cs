using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;

namespace Replication.Engines;

/// <summary>Random 16-byte keys with 100-byte values that do not compress. Every read is checked.</summary>
internal sealed class Workload(string name, IEngine engine, DirectoryInfo directory, int keys)
{
    private const int KeyBytes = 16;
    private const int ValueBytes = 100;
    private const int BatchKeys = 100;

    private readonly Random _random = new(1);
    private readonly (byte[] Key, byte[] Value)[] _batch =
        [.. Enumerable.Range(0, BatchKeys).Select(_ => (new byte[KeyBytes], new byte[ValueBytes]))];

    public void Run()
    {
        byte[] key = new byte[KeyBytes];
        Measure("fill", keys, count => Write(count, number => number, reads: false));
        Measure("overwrite", keys / 2, count => Write(count, _ => _random.Next(keys), reads: false));
        Measure("read and overwrite", keys / 5, count => Write(count, _ => _random.Next(keys), reads: true));
        Measure("get", keys / 10, count => Repeat(count, () => Check(key, engine.Get(RandomKey()))));
        Measure("scan of 100", keys / 100, count => Repeat(count, () =>
        {
            foreach ((ReadOnlyMemory<byte> found, ReadOnlyMemory<byte> value) in engine.Scan(RandomKey()).Take(100))
            {
                Check(found, value);
            }
        }));

        byte[] RandomKey() => WriteKey(key, _random.Next(keys));
    }

    private static void Repeat(int count, Action read)
    {
        for (int i = 0; i < count; i++)
        {
            read();
        }
    }

    private static byte[] WriteKey(byte[] key, int number)
    {
        BinaryPrimitives.WriteUInt64BigEndian(key, (ulong)number * 0x9E3779B97F4A7C15);
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(8), (ulong)number * 0xBF58476D1CE4E5B9);
        return key;
    }

    private static void Check(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        if (value.Length != ValueBytes || BitConverter.ToInt64(value.Span) != ~BitConverter.ToInt64(key.Span))
        {
            throw new InvalidDataException($"Key {Convert.ToHexString(key.Span)} has a wrong value.");
        }
    }

    private static long WrittenBytes() => long.Parse(
        File.ReadLines("/proc/self/io").First(line => line.StartsWith("wchar:", StringComparison.Ordinal))[6..],
        CultureInfo.InvariantCulture);

    private void Write(int count, Func<int, int> numberOf, bool reads)
    {
        for (int i = 0; i < count; i++)
        {
            (byte[] key, byte[] value) = _batch[i % BatchKeys];
            Random.Shared.NextBytes(value);
            BitConverter.TryWriteBytes(value, ~BitConverter.ToInt64(WriteKey(key, numberOf(i))));
            if (reads)
            {
                Check(key, engine.GetForUpdate(key));
            }

            if ((i + 1) % BatchKeys == 0 || i + 1 == count)
            {
                engine.Put(_batch.AsSpan(0, (i % BatchKeys) + 1));
            }
        }

        engine.Settle();
    }

    private void Measure(string phase, int count, Action<int> run)
    {
        (long start, TimeSpan cpu, long bytes) =
            (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime, WrittenBytes());
        run(count);
        double rate = count / Stopwatch.GetElapsedTime(start).TotalSeconds;
        double micros = (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds / count;
        double written = (double)(WrittenBytes() - bytes) / count / (KeyBytes + ValueBytes);
        double space = directory.EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(file => file.Exists ? (double)file.Length : 0) / keys / (KeyBytes + ValueBytes);
        Console.WriteLine(
            $"| {name} | {phase} | {rate:N0} | {micros:F1} | {written:F1} | {space:F2} "
            + $"| {Environment.WorkingSet >> 20} |");
    }
}
