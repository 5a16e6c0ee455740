using System.Buffers;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Replication.Indexing;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>An item with all upgrades applied and without its mark.</summary>
internal readonly record struct UpgradedItem(ReadOnlyMemory<byte> Json, UpgradeNotes Notes);

/// <summary>Applies a collection's upgrades to what it reads, and marks what it writes. Thread-safe.</summary>
/// <remarks>Any write by an older instance makes the functions run again, on what a newer one may have written. So each
/// write first tries that. If a function would change the item, and no downgrade has brought the old members up to
/// date, the write is refused. If one has, the old members just cannot express the value, and the mark notes the
/// function's effect. A later run with the same effect has learned nothing from the older instance, and is discarded.
/// </remarks>
/// <param name="all">The upgrades, in the order in which they run.</param>
/// <param name="type">The items' type.</param>
/// <param name="normalize">Reads JSON into that type, and writes it again.</param>
internal sealed class ItemUpgrades(
    ItemUpgrade[] all, JsonTypeInfo type, Func<ReadOnlyMemory<byte>, string, byte[]> normalize)
{
    private readonly JsonDocumentOptions _parsing = new()
    {
        MaxDepth = type.Options.MaxDepth,
        AllowTrailingCommas = type.Options.AllowTrailingCommas,
        CommentHandling = type.Options.ReadCommentHandling,
    };

    public IReadOnlyList<ItemUpgrade> All => all;

    public static string HashOf(IEnumerable<string?> texts) =>
        Convert.ToHexStringLower(XxHash3.Hash(Encoding.UTF8.GetBytes(string.Join('\0', texts))));

    /// <summary>Makes an index require the upgrades that may change its members.</summary>
    /// <exception cref="ArgumentException">It is unique, and an upgrade does not say what it changes.</exception>
    public DeclaredIndex Bind(DeclaredIndex index)
    {
        // A unique index refuses items that lack its upgrades, so a guess would stop the writes of older instances.
        if (index.Definition.IsUnique && Array.Find(all, each => !each.NamesMembers) is { } open)
        {
            throw new ArgumentException(
                $"Upgrade '{open.Name}' may change the members of unique index {index.Definition}, which would then "
                + "refuse the writes of older instances. Name the JSON members that it changes in 'sets'.");
        }

        return index.Requiring(
        [
            .. all.Where(each => index.Definition.Members.Any(member => each.MaySet(member.Path)))
                .Select(each => each.Name),
        ]);
    }

    /// <summary>Brings a stored item to the current shape.</summary>
    /// <exception cref="JsonException">It is not a JSON object, or a function has thrown.</exception>
    /// <exception cref="NotSupportedException">A function makes a change that upgrades may not make.</exception>
    public UpgradedItem Open(ReadOnlyMemory<byte> stored, string key)
    {
        (ReadOnlyMemory<byte> json, UpgradeNotes notes) = Unmark(stored, key);

        // Before its remove step, a function also runs on an item that has had it, because it may have been corrected.
        foreach (ItemUpgrade upgrade in all.Where(each => !notes.Names.Contains(each.Name)
            || (each.Removes is [] && notes.Effects.GetValueOrDefault(each.Name) != UpgradeNotes.Final)))
        {
            (byte[] after, List<JsonDifference> changes) =
                IsSpent(upgrade, json, key) && !ComputesFromUnknown(upgrade, json, key)
                    ? ([], [])
                    : Apply(upgrade, json, key);
            if (changes is [] || notes.Effects.GetValueOrDefault(upgrade.Name) == EffectOf(changes))
            {
                continue;
            }

            // An earlier upgrade may rightly take a first value from a member that a later one has replaced.
            if (upgrade == all[^1] && upgrade.Removes is [] && FindUnfollowed(upgrade, after, changes, key) is { } kept)
            {
                throw new NotSupportedException(
                    $"Upgrade '{upgrade.Name}' computes '{kept.Path}' of key '{key}' from an old member, but only "
                    + "once, so it would ignore an older instance's later edit. Assign it with '=', not with '??=' or "
                    + "TryAdd.");
            }

            json = after;
        }

        return new(json, notes);
    }

    /// <summary>Gets what is stored for a value.</summary>
    /// <param name="json">The value, with the unknown members that it keeps.</param>
    /// <param name="notes">Those of the version that it replaces.</param>
    /// <param name="key">The key, for errors.</param>
    /// <exception cref="NotSupportedException">An instance of this or an older version would lose a member.</exception>
    public byte[] Seal(byte[] json, UpgradeNotes notes, string key)
    {
        try
        {
            json = Finish(Unmark(json, key).Json, key, withDowngrades: true);
            Array.ForEach(all, upgrade => RequireCurrent(upgrade, json, key));
            return Mark(json, notes with { FormerETag = "" }, [], key);
        }
        catch (JsonException error)
        {
            throw new NotSupportedException(
                $"Key '{key}' was not written, because its upgrades must be able to run on it again. {error.Message} "
                + "If the function needs old members that the type lacks, pass a downgrade that sets them.", error);
        }
    }

    /// <summary>Tells whether an item lacks an upgrade or its correction, or has members that one removes.</summary>
    public bool IsOutdated(ReadOnlyMemory<byte> stored)
    {
        if (!Array.TrueForAll(all, each => UpgradeMark.Has(stored.Span, each.Name)))
        {
            return true;
        }

        try
        {
            return Array.Exists(all, each => each.Removes is not [] && FindOld(each, stored, "") is not [])
                || !Open(stored, "").Json.Span.SequenceEqual(Unmark(stored, "").Json.Span);
        }
        catch (Exception error) when (error is JsonException or NotSupportedException)
        {
            // Rewriting it reports why.
            return true;
        }
    }

    /// <summary>Gets what a pass stores in place of an item. Old members stay as their writer left them.</summary>
    /// <inheritdoc cref="Open"/>
    public byte[] Rewrite(ReadOnlyMemory<byte> stored, string etag, string key)
    {
        (ReadOnlyMemory<byte> upgraded, UpgradeNotes notes) = Open(stored, key);
        byte[] json = Finish(upgraded, key, withDowngrades: false);

        // Two deploys with different upgrades would otherwise take each other's names out of the mark for ever.
        bool isSame = Differences(Unmark(stored, key).Json, json, key) is [];
        return Mark(json, notes with { FormerETag = etag.Trim('"') }, isSame ? notes.Names : [], key);
    }

    private static string EffectOf(List<JsonDifference> changes) =>
        HashOf(changes.SelectMany(change => (string?[])[change.Place, change.Text]));

    private UpgradedItem Unmark(ReadOnlyMemory<byte> stored, string key)
    {
        if (UpgradeNotes.Read(stored.Span, out ReadOnlySpan<byte> members) is { } valid)
        {
            return new((byte[])[.. members, (byte)'}'], valid);
        }

        string? text = null;
        byte[] json = Edit(stored, "Reading the JSON", key, item =>
        {
            (item[UpgradeMark.Member] as JsonValue)?.TryGetValue(out text);
            item.Remove(UpgradeMark.Member);
        });
        return new(json, UpgradeNotes.None with { Effects = UpgradeNotes.Parse(text ?? "").Effects });
    }

    // Brings the old members up to date, or removes them.
    private byte[] Finish(ReadOnlyMemory<byte> value, string key, bool withDowngrades)
    {
        byte[] json = value.ToArray();
        foreach (ItemUpgrade upgrade in Enumerable.Reverse(all))
        {
            Action<JsonObject>? edit = upgrade.Removes is not []
                ? item => Array.ForEach(upgrade.FindOld(item), old => old.Parent.Remove(old.Name))
                : withDowngrades ? upgrade.Downgrade : null;
            if (edit is null)
            {
                continue;
            }

            byte[] after = Edit(json, $"The downgrade of '{upgrade.Name}'", key, edit);
            if (FindSeen(json, after, Differences(json, after, key).FindAll(MayBeDeclared), key) is { } lost)
            {
                throw new NotSupportedException(
                    $"Key '{key}' was not written, because upgrade '{upgrade.Name}' treats '{lost.Path}' as an old "
                    + "member, and so changes or removes it, but the item's type still stores it. Remove it from the "
                    + "type, or leave it alone in the upgrade.");
            }

            json = after;
        }

        return json;
    }

    private byte[] Mark(byte[] json, UpgradeNotes notes, string[] otherNames, string key)
    {
        var effects = notes.Effects.ToBuilder();
        foreach ((int at, ItemUpgrade upgrade) in all.Index())
        {
            effects.Remove(upgrade.Name);
            if (upgrade.Removes is not [])
            {
                effects[upgrade.Name] = UpgradeNotes.Final;
            }
            else if (Run(upgrade, json, key) is (var after, [_, ..] changes))
            {
                RequireRepeatable(at, json, after, key);
                effects[upgrade.Name] = EffectOf(changes);
            }
        }

        string[] names = [.. all.Select(upgrade => upgrade.Name).Union(otherNames)];
        return new UpgradeNotes(names, effects.ToImmutable(), notes.FormerETag).Mark(json);
    }

    private void RequireRepeatable(int at, byte[] json, byte[] after, string key)
    {
        ItemUpgrade upgrade = all[at];
        if (Run(upgrade, after, key).Changes is [var again, ..])
        {
            throw new NotSupportedException(
                $"Key '{key}' was not written, because upgrade '{upgrade.Name}' changes '{again.Path}' each time that "
                + "it runs. Compute a new member from the old ones, and from nothing else.");
        }

        if (upgrade.Downgrade is not null)
        {
            return;
        }

        // The type may know the members only in the shape that a later upgrade gives them.
        after = all.Skip(at + 1).Aggregate(after, (item, later) => Run(later, item, key).After);
        if (FindSeen(json, after, Differences(json, after, key), key) is { } lost)
        {
            throw new NotSupportedException(
                $"Key '{key}' was not written, because older instances would not see its '{lost.Path}', and upgrade "
                + $"'{upgrade.Name}' would overwrite that after their next write. Pass a downgrade that sets the old "
                + "members from the new ones. If the function only gives a first value, use JsonObject.TryAdd in it.");
        }
    }

    // Finds an added member that the function would not assign again, although it comes from one that the type lacks.
    private JsonDifference? FindUnfollowed(ItemUpgrade upgrade, byte[] after, List<JsonDifference> changes, string key)
    {
        List<JsonDifference> added = changes.FindAll(change => change.IsAddition);
        if (added is [] || RunWith(after, added, "?") is not { } assigned)
        {
            return null;
        }

        List<JsonDifference> left = Differences(after, assigned, key);
        List<JsonDifference> once = added.FindAll(each => left.Exists(other => other.Place == each.Place));
        if (once is [])
        {
            return null;
        }

        // A function that fails without the old members may need them only for the members that it does assign.
        byte[] known = normalize(after, key);
        if (RunWith(known, once, null) is not { } computed)
        {
            return once.Count == added.Count ? once[0] : null;
        }

        // A value that differs in each run comes from the clock or the like.
        return RunWith(after, once, null) is { } again && Differences(after, again, key) is []
            ? FindSeen(known, computed, once, key)
            : null;

        byte[]? RunWith(byte[] json, List<JsonDifference> members, string? value) => Attempt.OrDefault(() =>
            Edit(json, "", key, item =>
            {
                members.ForEach(member => member.SetIn(item, value));
                upgrade.Upgrade(item);
            }));
    }

    // The function may change what was written only because the old members cannot express it, not because the
    // downgrade has left one stale.
    private void RequireCurrent(ItemUpgrade upgrade, byte[] json, string key)
    {
        if (upgrade.Downgrade is not null && Run(upgrade, json, key) is (var after, [_, ..] changes)
            && Run(upgrade, Finish(normalize(json, key), key, withDowngrades: true), key).After is var expected
            && FindSeen(expected, after, changes, key) is { } stale)
        {
            throw new NotSupportedException(
                $"Key '{key}' was not written, because older instances would not see its '{stale.Path}'. Upgrade "
                + $"'{upgrade.Name}' computes that from an old member which its downgrade does not set.");
        }
    }

    // Once its old members are gone, the function has nothing to compute from.
    private bool IsSpent(ItemUpgrade upgrade, ReadOnlyMemory<byte> json, string key) =>
        upgrade.Removes is not [] && FindOld(upgrade, json, key).All(old => old.Parent[old.Name] is null);

    // An item may have old members that 'removes' does not name.
    private bool ComputesFromUnknown(ItemUpgrade upgrade, ReadOnlyMemory<byte> json, string key) =>
        Attempt.OrDefault(() => Apply(upgrade, json, key)) is (var after, [_, ..] changes)
        && changes.TrueForAll(change => change.IsAddition)
        && (Attempt.OrDefault(() => Apply(upgrade, normalize(json, key), key).After) is not { } without
            || FindSeen(without, after, changes, key) is not null);

    private (byte[] After, List<JsonDifference> Changes) Run(
        ItemUpgrade upgrade, ReadOnlyMemory<byte> json, string key) =>
        IsSpent(upgrade, json, key) ? (json.ToArray(), []) : Apply(upgrade, json, key);

    private (byte[] After, List<JsonDifference> Changes) Apply(
        ItemUpgrade upgrade, ReadOnlyMemory<byte> json, string key)
    {
        byte[] after = Edit(json, $"Upgrade '{upgrade.Name}'", key, upgrade.Upgrade);
        List<JsonDifference> changes = Differences(json, after, key);
        if (changes.Find(change => change.BreaksReaders) is { } broken)
        {
            throw new NotSupportedException(
                $"Upgrade '{upgrade.Name}' removes '{broken.Path}' of key '{key}', or changes its JSON type, but older "
                + "instances need it. Put the new value in a new member, and name the old one in 'removes' in a later "
                + "deploy.");
        }

        return changes.Find(change => !upgrade.MaySet(change.Path)) is { } undeclared
            ? throw new NotSupportedException(
                $"Upgrade '{upgrade.Name}' changes '{undeclared.Path}' of key '{key}'. Add that member to its 'sets'.")
            : (after, changes);
    }

    // A type that holds any member, as JsonObject or extension data does, also holds the old ones.
    private bool MayBeDeclared(JsonDifference change) => type.Kind == JsonTypeInfoKind.Object
        && (!type.Properties.Any(member => member.IsExtensionData)
            || type.Properties.Any(member => JsonDifference.Overlap(member.Name, change.Path)));

    // Finds one of some changes that also changes the value of the type, unlike another spelling of a time.
    private JsonDifference? FindSeen(byte[] before, byte[] after, List<JsonDifference> changes, string key)
    {
        List<JsonDifference> seen =
            changes is [] ? [] : Differences(normalize(before, key), normalize(after, key), key);
        return changes.Find(change => seen.Exists(other => JsonDifference.Overlap(change.Path, other.Path)));
    }

    private (JsonObject Parent, string Name)[] FindOld(ItemUpgrade upgrade, ReadOnlyMemory<byte> json, string key) =>
        Use(json, "Reading the JSON", key, upgrade.FindOld);

    private List<JsonDifference> Differences(ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after, string key)
    {
        try
        {
            return JsonDifference.Between(before, after, _parsing);
        }
        catch (InvalidOperationException error)
        {
            throw new JsonException($"The value of key '{key}' has text that is not Unicode.", error);
        }
    }

    private byte[] Edit(ReadOnlyMemory<byte> json, string step, string key, Action<JsonObject> edit) =>
        Use(json, step, key, item =>
        {
            edit(item);
            ArrayBufferWriter<byte> text = new(json.Length + 64);
            using (Utf8JsonWriter writer = new(text, new() { Encoder = type.Options.Encoder }))
            {
                item.WriteTo(writer, type.Options);
            }

            return text.WrittenSpan.ToArray();
        });

    private TResult Use<TResult>(ReadOnlyMemory<byte> json, string step, string key, Func<JsonObject, TResult> use)
    {
        // Collections read names in either casing. That fails for a dictionary whose keys differ only in case.
        for (bool ignoresCase = true; ; ignoresCase = false)
        {
            try
            {
                JsonNodeOptions names = new() { PropertyNameCaseInsensitive = ignoresCase };
                if (JsonNode.Parse(json.Span, names, _parsing) is JsonObject item)
                {
                    return use(item);
                }
            }
            catch (ArgumentException) when (ignoresCase)
            {
                continue;
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                // The inner message may quote the item, and this one is logged.
                throw new JsonException($"{step} failed for key '{key}' with {error.GetType().Name}.", error);
            }

            throw new JsonException($"The value of key '{key}' is not a JSON object, so it cannot be upgraded.");
        }
    }
}
