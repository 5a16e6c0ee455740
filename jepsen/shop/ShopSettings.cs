namespace ShopService;

/// <summary>The command line, which is that of <c>replication run</c>, so that one script starts either.</summary>
/// <param name="Http">Where the service listens.</param>
/// <param name="Stores">The stores that this version declares.</param>
/// <param name="Features">What this version has: <c>seats</c>, <c>field</c> and <c>index</c>.</param>
/// <param name="Node">All other options, as flat keys of the section <c>Replication</c>.</param>
internal sealed record ShopSettings(string Http, string[] Stores, string[] Features, Dictionary<string, string?> Node)
{
    public static ShopSettings Parse(string[] args)
    {
        if (args is not ["run", .. var options] || options.Length % 2 != 0)
        {
            throw new FormatException("usage: ShopService run --OPTION VALUE...");
        }

        Dictionary<string, string?> node = options.Chunk(2).ToDictionary(
            pair => $"Replication:{pair[0].Replace("-", "", StringComparison.Ordinal)}", string? (pair) => pair[1]);
        return new(Take("http"), Take("stores").Split(','), Take("features").Split(','), node);

        string Take(string name) => node.Remove($"Replication:{name}", out string? value) ? value! : "";
    }

    public bool Has(string feature) => Features.Contains(feature);
}
