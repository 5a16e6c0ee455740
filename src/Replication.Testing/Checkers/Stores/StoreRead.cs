namespace Replication.Testing.Checkers.Stores;

/// <summary>The fields of a successful read. Durations are in nanoseconds.</summary>
internal readonly record struct StoreRead(Operation Operation)
{
    public (string Key, HistoryValue Value, long Revision)[] Items =>
        Operation.Result.At(1).AsList(item => (item.At(0).AsText(), item.At(1), item.At(2).AsNumber()));

    public ReadLevel Level => Parse(Operation.Result.At(2));

    public bool IsLinearizable => Level is ReadLevel.Linearizable or ReadLevel.LeaseLinearizable;

    public long? Staleness => Operation.Result.At(3) is { IsNull: false } bound ? bound.AsNumber() : null;

    public long Timestamp => Operation.Result.At(4).AsNumber();

    /// <summary>Gets the requested level and its fallbacks.</summary>
    public Request[] Requests => Operation.Argument.At(2).AsList(level =>
        new Request(Parse(level.At(0)), level.At(1).AsNumber(), level.At(2).AsNumber(), level.At(3).AsNumber()));

    private static ReadLevel Parse(HistoryValue name) => Enum.TryParse(name.AsText(), out ReadLevel level)
        ? level
        : throw new FormatException($"{name} is not the name of a {nameof(ReadLevel)}.");

    /// <summary>A requested level. Arguments that it does not have are 0.</summary>
    internal sealed record Request(ReadLevel Level, long MaxStaleness, long Revision, long Timestamp);
}
