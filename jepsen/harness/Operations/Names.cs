namespace Harness.Operations;

/// <summary>What every run has.</summary>
internal static class Names
{
    public const string Store = "kv";
    public const string Log = "events";
    public const string Partitioned = "orders";
    public const int Partitions = 3;
    public const string Link = "dr";
    public const string Backups = "backups";

    /// <summary>Gets the stores and logs that are linked, if any are.</summary>
    public static IReadOnlyList<string> Linked { get; } = [Store, Log, Partitioned];

    public static string PartitionOf(int index) => $"{Partitioned}#{index}/{Partitions}";

    public static string StoreOf(string group) => group.Split('#')[0];
}
