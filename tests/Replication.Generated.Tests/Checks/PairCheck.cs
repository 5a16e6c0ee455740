using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;

namespace Replication.Generated;

/// <summary>One release changes the item of another, and must keep every stored member that it does not know.</summary>
internal sealed class PairCheck(Trial trial, Instance author, Instance editor, string id)
{
    private readonly List<Unknown> _unknown = [];
    private bool _isFresh;

    public async Task RunAsync()
    {
        string before = trial.Stored[id]!;
        if (await editor.TryReadAsync(id) is not { } read)
        {
            await CheckUnreadableAsync(before);
            return;
        }

        Channel? channel = trial.Random.OneIn(3) ? null : trial.Random.Pick(
            Channel.Upsert, Channel.Replace, Channel.TransactionUpsert, Channel.TransactionReplace);
        Find(editor.Type, read, JsonNode.Parse(before), [], isInCollection: false);
        bool mayBeAmbiguous = _unknown.Exists(each => each.IsInCollection)
            && (channel is not null || editor.Type.Closure().Any(IsHardToFollow));

        // A fresh value is what the body of a PUT becomes. Its elements and cases are not those that are stored.
        _isFresh = channel is not null && trial.Random.OneIn(3);
        object value = _isFresh ? trial.Values.Draw(editor.Type) : trial.Values.Change(editor.Type, read, false);
        if (_isFresh)
        {
            _unknown.Clear();
            Find(editor.Type, value, JsonNode.Parse(before), [], isInCollection: false);
        }

        bool isWritten = channel is { } call
            ? await editor.WriteAsync(call, id, value, Excuses)
            : await editor.UpdateAsync(id, item => trial.Values.Change(editor.Type, item, true), Excuses);
        if (isWritten)
        {
            CheckKept($"{channel?.ToString() ?? "Update"} of {editor.Type.Code}", before, trial.Stored[id]!);
        }

        bool Excuses(Exception error) => mayBeAmbiguous && error is InvalidOperationException;
    }

    // An element is followed by its instance, which a struct, or a collection in a collection, may not keep.
    private static bool IsHardToFollow(Shape shape) =>
        shape is Generic { Element: Composite { IsValueType: true } or Generic };

    private static string? NameIn(JsonObject json, Member member) => json.Select(property => property.Key)
        .FirstOrDefault(name => Promises.Plain(name) == Promises.Plain(member.JsonName ?? member.Name));

    private static JsonNode? Child(JsonNode? node, object step) => (node, step) switch
    {
        (JsonArray array, int index) => array.ElementAtOrDefault(index),
        (JsonObject json, string key) => json[key],
        (JsonObject json, Member member) => NameIn(json, member) is { } name ? json[name] : null,
        _ => null,
    };

    private async Task CheckUnreadableAsync(string json)
    {
        if (author.Release.Era == editor.Release.Era && !editor.Promises.InType(editor.Type).Any()
            && !editor.Type.Closure().Any(shape => shape is Generic { Kind.Builder: nameof(Build.Classified) }))
        {
            throw new FaultException("a compatible item is unreadable", $"{editor.Type.Code} cannot read {json}");
        }

        if (await editor.WriteAsync(trial.Random.Pick(Channel.Upsert, Channel.TransactionUpsert), id))
        {
            trial.Count("unreadable items overwritten");
        }
    }

    private void CheckKept(string call, string before, string after)
    {
        JsonNode? stored = JsonNode.Parse(after);

        // The manual allows an element that cannot be recognized to lose a null.
        foreach (Unknown unknown in _unknown.Where(each => each.Value is not null || !each.IsInCollection))
        {
            if (unknown.Path.Aggregate(stored, Child) is not JsonObject owner
                || !owner.TryGetPropertyValue(unknown.Name, out JsonNode? kept)
                || !JsonNode.DeepEquals(kept, unknown.Value))
            {
                throw new FaultException(
                    "an unknown member was erased",
                    $"{call}{(_isFresh ? " with a fresh value" : "")} lost '{unknown.Name}': {before} became {after}");
            }

            trial.Count("unknown members kept");
        }
    }

    /// <summary>Finds the unknown members in the stored objects that still have a counterpart in a value.</summary>
    private void Find(Shape shape, object? value, JsonNode? json, object[] path, bool isInCollection)
    {
        if (value is null || json is null)
        {
            return;
        }

        if (shape is Composite type && json is JsonObject stored)
        {
            FindInObject(type, value, stored, path, isInCollection);
        }
        else if (shape is Generic generic && !_isFresh && !Values.IsUnset(generic, value))
        {
            if (value is IUnion)
            {
                (Shape inner, object content) = trial.Values.CaseOf(generic, value);
                Find(inner, content, json, path, isInCollection);
                return;
            }

            IEnumerable<(object Step, object? Value)> elements = generic.Kind.Has(Traits.Map)
                ? Values.EntriesOf(value).Select(entry => ((object)$"{entry.Key}", entry.Value))
                : Values.ElementsOf(generic, value).Select((element, index) => ((object)index, element));
            foreach ((object step, object? element) in elements)
            {
                Find(generic.Element, element, Child(json, step), [.. path, step], isInCollection: true);
            }
        }
    }

    private void FindInObject(Composite type, object value, JsonObject json, object[] path, bool isInCollection)
    {
        Composite? subtype = trial.Bindings.SubtypeOf(type, value);
        if (json["$type"]?.ToString() != subtype?.Tag)
        {
            return;
        }

        string?[] known = ["$type", .. type.Members.Concat(subtype?.Members ?? []).Select(m => NameIn(json, m))];
        _unknown.AddRange(json.Where(property => !known.Contains(property.Key))
            .Select(property => new Unknown(path, property.Key, property.Value, isInCollection)));
        foreach ((Member member, Slot slot) in trial.Bindings.StateOf(type, value).Where(m => !m.Member.IsIgnored))
        {
            Find(member.Shape, slot.Get(value), Child(json, member), [.. path, member], isInCollection);
        }
    }

    /// <summary>A stored member. Its path consists of members, dictionary keys and positions.</summary>
    private sealed record Unknown(object[] Path, string Name, JsonNode? Value, bool IsInCollection);
}
