using System.Text.Json.Nodes;

namespace Replication.Patterns.Collections;

/// <summary>One declared upgrade of a collection's items. Immutable.</summary>
internal sealed class ItemUpgrade
{
    private const int MaxNameLength = 64;

    private readonly string[]? _sets;

    /// <exception cref="ArgumentException">The upgrade cannot work.</exception>
    public ItemUpgrade(
        string name, Action<JsonObject> upgrade, Action<JsonObject>? downgrade, IEnumerable<string>? sets,
        IEnumerable<string>? removes)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(upgrade);
        if (!IsName(name))
        {
            throw new ArgumentException(
                $"'{name}' cannot name an upgrade. Use 1 to 64 ASCII letters, digits, dots, dashes and underscores.",
                nameof(name));
        }

        (Name, Upgrade, Downgrade, _sets, Removes) = (name, upgrade, downgrade, sets?.ToArray(), [.. removes ?? []]);
        if (_sets?.Any(string.IsNullOrEmpty) == true)
        {
            throw new ArgumentException($"Upgrade '{name}' sets a member without a name.", nameof(sets));
        }

        if (Array.Exists(Removes, path => path is null || path.Split('.').Contains("")))
        {
            throw new ArgumentException(
                $"Upgrade '{name}' removes a member without a name. Pass a path such as 'address.street'.",
                nameof(removes));
        }

        if (downgrade is not null && Removes is not [])
        {
            throw new ArgumentException(
                $"Upgrade '{name}' both keeps its old members current and removes them. Pass downgrade while older "
                + "instances may run, and removes instead in a later deploy.", nameof(removes));
        }
    }

    public string Name { get; }

    public Action<JsonObject> Upgrade { get; }

    public bool NamesMembers => _sets is not null;

    public Action<JsonObject>? Downgrade { get; }

    /// <summary>Gets the paths of the old members; none before the remove step.</summary>
    public string[] Removes { get; }

    public static bool IsName(string name) => name.Length is > 0 and <= MaxNameLength
        && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');

    /// <summary>Tells whether the function may change the member at a dotted path, or a part of it.</summary>
    public bool MaySet(string path) => _sets is null || Array.Exists(_sets, set => JsonDifference.Overlap(set, path));

    /// <exception cref="ArgumentException">An earlier upgrade has the name.</exception>
    public ItemUpgrade[] After(IReadOnlyList<ItemUpgrade> earlier) => earlier.Any(other => other.Name == Name)
        ? throw new ArgumentException($"The collection declares upgrade '{Name}' twice. Give each its own name.")
        : [.. earlier, this];

    /// <summary>Finds the old members in an item. A path leads through arrays to each of their elements.</summary>
    public (JsonObject Parent, string Name)[] FindOld(JsonObject item) =>
        [.. Removes.SelectMany(path => Find(item, path.Split('.')))];

    private static IEnumerable<(JsonObject, string)> Find(JsonNode? node, string[] path) => node switch
    {
        JsonArray array => array.SelectMany(element => Find(element, path)),
        JsonObject parent when parent.TryGetPropertyValue(path[0], out JsonNode? inner) =>
            path.Length == 1 ? [(parent, path[0])] : Find(inner, path[1..]),
        _ => [],
    };
}
