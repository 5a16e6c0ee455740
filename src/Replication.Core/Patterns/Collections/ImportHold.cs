using System.Text;

namespace Replication.Patterns.Collections;

/// <summary>The key by which the import of a divergence report keeps its events in the outbox until it ends. Their
/// consumers would otherwise change items whose lost writes are still to come.</summary>
/// <remarks>The key of an imported row ends with <c>/imported</c>. A relay holds such a row while
/// <c>_outbox/!import/LOG/{TAG}/</c> exists. That key has a time to live, so an abandoned import keeps no event.
/// </remarks>
internal static class ImportHold
{
    private static readonly byte[] RowPrefix = Encoding.UTF8.GetBytes($"{LibraryKeys.Outbox}/");
    private static readonly byte[] Prefix = [.. RowPrefix, .. "!import/"u8];

    private static ReadOnlySpan<byte> Suffix => "/imported"u8;

    public static bool IsHold(ReadOnlySpan<byte> key) => key.StartsWith(Prefix);

    public static bool Covers(ReadOnlySpan<byte> row) => row.EndsWith(Suffix) && OutboxRows.StampOffsetOf(row) > 0;

    /// <summary>Gets the key under which an import writes a row.</summary>
    public static byte[] ImportedKeyOf(ReadOnlySpan<byte> row) => Covers(row) ? [.. row] : [.. row, .. Suffix];

    /// <summary>Gets the key that holds the imported rows of a row's queue.</summary>
    public static byte[] KeyOf(ReadOnlySpan<byte> row) =>
        [.. Prefix, .. row[RowPrefix.Length..OutboxRows.StampOffsetOf(row)]];
}
