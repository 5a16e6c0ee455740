using System.Numerics;

namespace Replication.Testing.Simulation.Randomness;

/// <summary>Draws lengths, counts and positions over all orders of magnitude up to a limit, for the simulator and the
/// model tests.</summary>
/// <remarks>Large sizes are rare, so a high limit costs little: the mean is below 5 for a limit of 32, 50 for 1,000
/// and 1,400 for 65,536. The process harness compiles this file too.</remarks>
/// <param name="below">Draws a number from 0 to below its argument.</param>
internal sealed class SizeDraw(Func<int, int> below)
{
    // Many thresholds count a value together with its key and the headers of its command, entry and record.
    private const int MaxHeaderBytes = 160;

    /// <summary>Draws a size from 0 to one above a power of two, mostly close to it, which is where thresholds are.
    /// </summary>
    public int Near(int power) => below(4) switch
    {
        0 => power - below(Math.Min(power, MaxHeaderBytes) + 1),
        1 => power - below((power / 2) + 1),
        _ => power - 1 + below(3),
    };

    /// <summary>Draws a number from 0 to a limit of at most 2^30.</summary>
    public int Length(int max)
    {
        int exponents = BitOperations.Log2(BitOperations.RoundUpToPowerOf2((uint)max)) + 1;
        return Math.Min(max, Near(1 << Math.Min(below(exponents), below(exponents))));
    }

    /// <summary>Draws a number from 1 to a limit.</summary>
    public int Count(int max) => Math.Max(1, Length(max));

    /// <summary>Draws an index below a length: by its distance from the start or from the end, or evenly.</summary>
    public int Position(int length) => below(3) switch
    {
        0 => Length(length - 1),
        1 => length - 1 - Length(length - 1),
        _ => below(length),
    };

    /// <summary>Draws a repeated letter, so that texts are often equal or prefixes of each other.</summary>
    public string Text(int maxLength) => new((char)('b' + below(4)), Length(maxLength));

    /// <summary>Draws a text that differs from a given one in one bit, or is one character longer or shorter.</summary>
    public string NearMiss(string text)
    {
        int change = text.Length == 0 ? 0 : below(5);
        if (change < 2)
        {
            return change == 0 ? text + '\0' : text[..^1];
        }

        char[] changed = [.. text];
        changed[Position(text.Length)] ^= (char)1;
        return new(changed);
    }

    /// <summary>Draws distinct keys that are not empty, in ordinal order. Many are near misses of others.</summary>
    public string[] Keys(int count, int maxLength)
    {
        List<string> keys = [];
        while (keys.Count < count)
        {
            string key = keys.Count > 0 && below(2) == 0 ? NearMiss(keys[below(keys.Count)]) : Text(maxLength);
            if (key.Length > 0 && key.Length <= maxLength && !keys.Contains(key))
            {
                keys.Add(key);
            }
        }

        return [.. keys.Order(StringComparer.Ordinal)];
    }
}
