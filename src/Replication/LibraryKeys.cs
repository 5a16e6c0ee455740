using System.Text;

namespace Replication;

/// <summary>The keys that this library keeps among an application's own.</summary>
internal static class LibraryKeys
{
    public const string Locks = "_locks";
    public const string Elections = "_elections";
    public const string Cache = "_cache";

    private static readonly byte[][] Prefixes =
        Array.ConvertAll([Locks, Elections, Cache], (string root) => Encoding.UTF8.GetBytes($"{root}/"));

    /// <summary>Tells whether a key found under a prefix is the library's, and the prefix did not ask for such keys.
    /// </summary>
    public static bool IsHidden(ReadOnlyMemory<byte> key, string prefix) =>
        Array.Exists(Prefixes, own => prefix.Length < own.Length && key.Span.StartsWith(own));
}
