using System.Text;

namespace Replication;

/// <summary>The keys that this library keeps among an application's own.</summary>
internal static class LibraryKeys
{
    public const string Locks = "_locks";
    public const string Elections = "_elections";
    public const string Seeded = "_seeded";
    public const string Outbox = "_outbox";
    public const string Handled = "_handled";
    public const string Cache = "_cache";
    public const string Queues = "_queues";

    private static readonly byte[][] Prefixes = Array.ConvertAll(
        [Locks, Elections, Seeded, Outbox, Cache], (string root) => Encoding.UTF8.GetBytes($"{root}/"));

    /// <summary>Tells whether a key with a prefix can be the library's.</summary>
    public static bool Overlaps(byte[] prefix) =>
        Array.Exists(Prefixes, own => own.AsSpan().StartsWith(prefix) || prefix.AsSpan().StartsWith(own));

    /// <summary>Tells whether a key found under a prefix is the library's, and the prefix did not ask for such keys.
    /// </summary>
    /// <remarks>An application may keep its own JSON under the cache's prefix. A cache entry starts with a version
    /// byte, which is below every character of JSON.</remarks>
    public static bool IsHidden(KeyValueItem item, string prefix) =>
        (prefix.Length <= Handled.Length && IsOfInbox(item.Key.Span))
        || (prefix.Length <= Queues.Length && IsOfQueue(item.Key.Span))
        || (Array.Exists(Prefixes, own => prefix.Length < own.Length && item.Key.Span.StartsWith(own))
            && !(item.Key.Span.StartsWith(Prefixes[^1]) && item.Value.Span is [>= (byte)'\t', ..]));

    // Releases before 0.5 left this prefix to applications, so only keys of the inbox's own form are the library's.
    private static bool IsOfInbox(ReadOnlySpan<byte> key) =>
        key.StartsWith("_handled/"u8) && (key.IndexOf("}/v1/"u8) > 0 || key.IndexOf("}/!position/"u8) > 0);

    // Releases before 0.6 left this prefix to applications.
    private static bool IsOfQueue(ReadOnlySpan<byte> key) =>
        key.StartsWith("_queues/"u8) && key.IndexOf("/v1/"u8) > 0 && key.IndexOf("/{"u8) > 0;
}
