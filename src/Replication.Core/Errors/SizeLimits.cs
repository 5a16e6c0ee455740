namespace Replication.Errors;

/// <summary>Names a size limit and the remedy, for an error that has just given the size.</summary>
internal static class SizeLimits
{
    /// <summary>Describes the limit of a batch or a transaction where the node's setting is unknown.</summary>
    public const string AnyBatchLimit = "BatchBytesMax is 2 MiB by default, and at most 3 MiB";

    /// <summary>The largest command of a custom state machine.</summary>
    public const int CommandBytesMax = 2 << 20;

    private const int HighestValueLimit = 2 << 20;

    /// <summary>Explains why a value or a log record is too large.</summary>
    /// <param name="noun">What is too large.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="limit">The node's setting; null in a client, which does not know it.</param>
    public static string OfValue(string noun, long bytes, int? limit) =>
        limit is null ? $"ValueBytesMax is 1 MiB by default, and at most 2 MiB. Split the {noun}."
        : bytes > HighestValueLimit ? $"ValueBytesMax is {limit}, and can be at most 2 MiB. Split the {noun}."
        : $"ValueBytesMax is {limit}. Split the {noun}, or raise the limit on every node.";

    public static void CheckCommand(ReadOnlyMemory<byte> command)
    {
        if (command.Length > CommandBytesMax)
        {
            throw new ArgumentException(
                $"The command has {command.Length} bytes; CommandBytesMax is {CommandBytesMax}. Split the command.",
                nameof(command));
        }
    }
}
