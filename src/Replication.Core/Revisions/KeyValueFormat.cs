namespace Replication.Kv.Machine;

/// <summary>Numbers that decide what replicas do: part of the log's format, never a node's configuration.</summary>
internal static class KeyValueFormat
{
    /// <summary>The first byte of a command.</summary>
    public const byte Version = 1;

    /// <summary>The largest key that a command may name: the upper bound of
    /// <see cref="KeyValueLimits.KeyBytesMax"/>.</summary>
    public const int KeyBytesMax = 65_536;

    /// <summary>The largest value there can be: the upper bound of
    /// <see cref="KeyValueLimits.ValueBytesMax"/>.</summary>
    public const int ValueBytesMax = 2 << 20;

    /// <summary>The most bytes that the gets of one batch may return together, so that the answer fits in a
    /// message.</summary>
    public const int ResultBytesMax = 3 << 20;

    /// <summary>The most keys that the range operations of a transaction visit.</summary>
    public const int MaxRangeKeys = 100_000;

    /// <summary>The most history holds of a store.</summary>
    public const int MaxHolds = 1024;

    /// <summary>The longest history hold, from format 4 on.</summary>
    public const long MaxUpgradedHoldMilliseconds = 30 * TimeSpan.MillisecondsPerDay;
}

/// <summary>How a command ended: the first value of its result. Numbers are part of the format.</summary>
internal enum KeyValueStatus : byte
{
    /// <summary>All conditions held and everything was done; one result per operation follows.</summary>
    Done = 0,

    /// <summary>A condition did not hold; its position follows. Nothing was changed.</summary>
    ConditionFailed = 1,

    /// <summary>A value would have grown beyond its limit; the position follows. Nothing was changed.</summary>
    ValueTooLarge = 2,

    /// <summary>The gets would have returned too much; the position follows. Nothing was changed.</summary>
    ResultTooLarge = 3,

    /// <summary>The command could not be read; the position follows. Nothing was changed.</summary>
    Malformed = 4,

    /// <summary>A format 2 command was refused; see <c>StoreResult</c>. Nothing was changed.</summary>
    Refused = 5,

    /// <summary>Indexes refused some of the merged puts of an entry. No caller sees it.</summary>
    Mixed = 6,
}
