namespace Replication.Codecs;

/// <summary>A MessagePack array of integers.</summary>
internal static class NumberList
{
    public static void Write(ref StrictWriter writer, params scoped ReadOnlySpan<long> numbers)
    {
        writer.WriteArrayHeader(numbers.Length);
        foreach (long number in numbers)
        {
            writer.Write(number);
        }
    }

    public static long[] Read(ref StrictReader reader)
    {
        long[] numbers = new long[reader.ReadArrayHeader()];
        for (int i = 0; i < numbers.Length; i++)
        {
            numbers[i] = reader.ReadInt64();
        }

        return numbers;
    }
}
