namespace Harness.Federation.PostgreSql;

/// <summary>A mount of the gateway. All show the same table, whose rows follow from the number of the last write.
/// </summary>
/// <param name="Sources">The names of its sources: a server, or <c>primary</c>, which lists both as its hosts.</param>
/// <param name="IsRequired">Whether the mount can reach the primary, whichever server that is.</param>
internal sealed record DatabaseMount(string Prefix, string[] Sources, bool IsRequired)
{
    public const int Rows = 5;

    public static IReadOnlyList<string> Servers { get; } = ["a", "b"];

    /// <summary>Gets all mounts, in the order of their keys.</summary>
    public static IReadOnlyList<DatabaseMount> All { get; } =
    [
        .. Servers.Select(server => new DatabaseMount($"{server}/", [server], IsRequired: false)),
        new("copies/", [.. Servers], IsRequired: true),
        new("hosts/", ["primary"], IsRequired: true),
    ];

    public static IReadOnlyList<string> AllKeys { get; } = [.. All.SelectMany(mount => mount.Keys)];

    public IEnumerable<string> Keys => Enumerable.Range(0, Rows).Select(row => $"{Prefix}{row}");

    public static DatabaseMount Of(string key) =>
        All.FirstOrDefault(mount => key.StartsWith(mount.Prefix, StringComparison.Ordinal))
            ?? throw new FormatException($"The key '{key}' is in no mount.");

    public bool HasOnly(string? server) => Sources is [var only] && only == server;

    /// <summary>Gets the rows after a write, which deletes one row and gives all others its number.</summary>
    public IEnumerable<ReadItem> ItemsAt(long write) =>
        Keys.Where((_, row) => row != write % Rows).Select(key => new ReadItem(key, $"{write}"));
}
