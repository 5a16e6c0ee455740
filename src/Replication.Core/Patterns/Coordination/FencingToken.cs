using System.Globalization;

namespace Replication;

/// <summary>Orders the holders of a lock. A protected resource refuses tokens below the greatest that it has seen.
/// </summary>
/// <param name="Epoch">The store's epoch when the lock was acquired. It is compared first.</param>
/// <param name="Revision">The revision that created the holder's key.</param>
public readonly record struct FencingToken(int Epoch, long Revision) : IComparable<FencingToken>
{
    /// <summary>Tells whether the left token is older.</summary>
    public static bool operator <(FencingToken left, FencingToken right) => left.CompareTo(right) < 0;

    /// <summary>Tells whether the left token is newer.</summary>
    public static bool operator >(FencingToken left, FencingToken right) => left.CompareTo(right) > 0;

    /// <summary>Tells whether the left token is older or equal.</summary>
    public static bool operator <=(FencingToken left, FencingToken right) => left.CompareTo(right) <= 0;

    /// <summary>Tells whether the left token is newer or equal.</summary>
    public static bool operator >=(FencingToken left, FencingToken right) => left.CompareTo(right) >= 0;

    /// <summary>Parses the text that <see cref="ToString"/> returns.</summary>
    /// <exception cref="FormatException">The text is not a fencing token.</exception>
    public static FencingToken Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return text.Split(':', 2) is [var first, var second]
            && int.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out int epoch)
            && long.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            ? new(epoch, revision)
            : throw new FormatException($"'{text}' is not a fencing token. Expected EPOCH:REVISION, such as 1:42.");
    }

    /// <inheritdoc/>
    public int CompareTo(FencingToken other) => (Epoch, Revision).CompareTo((other.Epoch, other.Revision));

    /// <summary>Formats the token as <c>EPOCH:REVISION</c>. The text does not sort like the token.</summary>
    public override string ToString() => $"{Epoch}:{Revision}";
}
