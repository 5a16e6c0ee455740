using System.Text.Json;
using System.Text.Json.Nodes;

namespace Replication.Generated;

/// <summary>Compares lookups with filtered scans, after the build of an index and after more writes of all releases.
/// </summary>
internal sealed class IndexCheck(Trial trial, IndexPlan plan)
{
    private readonly Instance _owner = trial.Instances[plan.Release];
    private readonly IndexKeys _keys = new(trial.Bindings, trial.Instances[plan.Release].Type, plan);

    // The items that the declaring release wrote last. They give an index no reason to be invalid.
    private readonly HashSet<string> _own = [$"{plan.Release}a", $"{plan.Release}b"];
    private List<(string Id, object?[] Key)> _scan = [];
    private bool _hasUnreadable;

    private Random Random => trial.Random;

    private bool IsPromised => !_owner.Promises.InType(_owner.Type).Any() && plan.Paths.All(path =>
        path[^1].Shape is Leaf { Scalar.Promise: >= Promise.Indexed }
        && path.All(member => member is { Formula: null, IsIgnored: false } && member.JsonName?.Contains('.') != true)
        && !path.Select(member => member.Shape).Prepend(_owner.Type).Any(NamesMembersTwice));

    public async Task RunAsync()
    {
        await PutForeignAsync("foreign1");
        IndexDefinition index;
        try
        {
            index = await _owner.Client.CreateIndexAsync(plan, trial.Bindings.IndexMembers);
        }
        catch (Exception error) when (Instance.IsRefusal(error))
        {
            trial.Count("indexes refused");
            if (IsPromised)
            {
                throw new FaultException("a promised index was refused", error.Message);
            }

            return;
        }

        try
        {
            await CompareAsync(isEnforced: false);
            await WriteMoreAsync();
            await CompareAsync(isEnforced: plan.IsUnique);
            trial.Count("indexes compared");
        }
        finally
        {
            await trial.Store.DropIndexAsync(index);
        }
    }

    // A derived class does not inherit a naming policy, so it writes the inherited members under other names.
    private static bool NamesMembersTwice(Shape shape) => shape is Composite { Naming: not null, Subtypes: not [] };

    private static string Show(IEnumerable<object?> values) => $"[{string.Join(", ", values.Select(Values.Show))}]";

    private FaultException Fault(string kind, string what) => new(kind, what + string.Concat(
        trial.Stored.Where(item => item.Value is not null).Select(item =>
            $"\n  {item.Key}: {item.Value!.ReplaceLineEndings("")} reads as "
            + (_scan.Find(each => each.Id == item.Key).Key is { } key ? Show(key) : "nothing"))));

    private async Task WriteMoreAsync()
    {
        foreach ((int index, Instance instance) in trial.Instances.Index())
        {
            if (_scan is not [] && Random.Pick(_scan).Id is var id && await instance.TryReadAsync(id) is not null
                && await instance.UpdateAsync(id, item => trial.Values.Change(instance.Type, item, false), _ => true))
            {
                _own.Remove(id);
            }

            // A unique index may refuse a value that it cannot compare.
            await instance.WriteAsync(
                Channel.Add, $"{index}c", trial.Values.Draw(instance.Type), _ => plan.IsUnique && instance != _owner);
        }

        _own.Add($"{plan.Release}c");
        await PutForeignAsync("foreign2");
        if (plan.IsUnique)
        {
            await ScanAsync();
            object value = trial.Values.Draw(_owner.Type);
            object?[] key = _keys.Of(value);
            if (await _owner.WriteAsync(Channel.Add, "last", value))
            {
                _own.Add("last");
            }
            else if (!_hasUnreadable && _owner.Promises.SuspectsIn(_owner.Type, value) is []
                && !_scan.Exists(item => _keys.AreDuplicates(key, item.Key)))
            {
                throw Fault("a unique index refused a new value", Show(key));
            }
        }
    }

    /// <summary>Stores a copy of an item in which an indexed member is as another program may write it.</summary>
    private async Task PutForeignAsync(string id)
    {
        string?[] items = [.. trial.Stored.Values.Where(json => json is not null)];
        JsonNode? root = items is [] ? null : JsonNode.Parse(Random.Pick(items)!);
        Member[] path = Random.Pick(plan.Paths);
        JsonNode? node = root;
        foreach (Member member in path)
        {
            string plain = Promises.Plain(member.JsonName ?? member.Name);
            if (node is not JsonObject json
                || json.FirstOrDefault(each => Promises.Plain(each.Key) == plain) is not { Key: not null } found)
            {
                return;
            }

            node = found.Value;
            if (member == path[^1] || Random.OneIn(4))
            {
                Distort(json, found.Key, found.Value);
                break;
            }
        }

        try
        {
            await trial.PutStoredAsync(id, root!.ToJsonString());
        }
        catch (Exception error) when (plan.IsUnique && error is KeyValueStoreException or ArgumentException)
        {
            trial.Count("raw puts refused");
        }
    }

    private void Distort(JsonObject json, string name, JsonNode? value)
    {
        json.Remove(name);
        bool isText = value?.GetValueKind() == JsonValueKind.String;
        switch (Random.Next(7))
        {
            case 0:
                json[name.ToUpperInvariant()] = value;
                break;
            case 1:
                json[name] = null;
                break;
            case 2:
                json[name] = isText ? value!.ToString().ToUpperInvariant() : value?.ToJsonString();
                break;
            case 3:
                json[name] = JsonNode.Parse(Random.Pick("1", "7", "1.0", "1e2", "\"1\"", "\"Blue\"", "true", "{}"));
                break;
            case 4:
                json[name] = value;
                json[name.ToUpperInvariant()] = isText ? "ada" : JsonNode.Parse("7");
                break;
        }
    }

    private async Task ScanAsync()
    {
        Listing scan = await _owner.Client.ScanAsync();
        _scan = [.. scan.Items.Select(item => (item.Id, _keys.Of(item.Value)))];
        _hasUnreadable = scan.Unreadable is not [];
    }

    private bool IsDuplicate(string id) => _scan.Find(item => item.Id == id).Key is { } key
        && _scan.Exists(other => other.Id != id && _keys.AreDuplicates(key, other.Key));

    private async Task CompareAsync(bool isEnforced)
    {
        await ScanAsync();
        if (isEnforced && _scan.Find(item => IsDuplicate(item.Id)).Id is { } admitted)
        {
            throw Fault("a unique index admitted a duplicate", admitted);
        }

        try
        {
            await LookUpAsync([], null);
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.IndexInvalid)
        {
            await DeleteProblemsAsync();
            await LookUpAsync([], null);
        }

        if (plan.IsUnique && _scan.Find(item => IsDuplicate(item.Id)).Id is { } duplicate)
        {
            throw Fault("a unique index with duplicates is valid", duplicate);
        }

        for (int count = 0; count < 4 && _scan is not []; count++)
        {
            object?[] key = Random.Pick(_scan).Key;
            if (key.Any(IndexKeys.IsNaN))
            {
                continue;
            }

            int length = Random.Next(key.Length);
            bool hasRange = count % 2 == 1 && _keys.ScalarAt(length).Promise == Promise.Ordered;
            await LookUpAsync(key[..(hasRange ? length : length + 1)], hasRange ? DrawRange(length) : null);
        }
    }

    private async Task DeleteProblemsAsync()
    {
        string[] problems = [.. (await _owner.Client.ListProblemsAsync()).Ids];
        trial.Count("indexes invalid");
        if (problems is [])
        {
            throw Fault("an invalid index lists no items", "");
        }

        foreach (string id in problems)
        {
            if (IsPromised && _own.Contains(id) && !(plan.IsUnique && (_hasUnreadable || IsDuplicate(id)))
                && !IsNotFinite(id) && !(plan.IsUnique && problems.Any(other => !_own.Contains(other))))
            {
                throw Fault("an index lists a sound item as a problem", id);
            }
        }

        foreach (string id in problems)
        {
            await trial.Store.DeleteAsync(trial.Prefix + id);
            trial.Stored.Remove(id);
        }

        await ScanAsync();
    }

    private bool IsNotFinite(string id) =>
        _scan.Find(item => item.Id == id).Key.Any(value => $"{value}" is "NaN" or "-Infinity");

    private IndexRange DrawRange(int position)
    {
        (object? from, object? to) = (Bound(), Bound());
        (from, to) = from is not null && to is not null && _keys.Compare(from, to) > 0 ? (to, from) : (from, to);
        return new()
        {
            From = from ?? (to is null ? Sample() : null),
            To = to,
            ExcludesFrom = Random.OneIn(2),
            IncludesTo = Random.OneIn(2),
        };

        object Sample() => _keys.ScalarAt(position).Parse(Random.Pick(_keys.ScalarAt(position).Samples));

        object? Bound() => Random.OneIn(4) ? null
            : Random.Pick(_scan).Key[position] is { } stored && !IndexKeys.IsNaN(stored) && Random.OneIn(2) ? stored
            : Sample();
    }

    private async Task LookUpAsync(object?[] values, IndexRange? range)
    {
        bool descending = Random.OneIn(3);
        Listing found = await _owner.Client.LookUpAsync(values, range, descending);
        List<(string Id, object?[] Key)> matches = _scan.FindAll(item =>
            values.Index().All(each => _keys.AreEqual(each.Index, each.Item, item.Key[each.Index]))
            && (range is null || _keys.IsWithin(range, item.Key[values.Length])));
        string[] actual = [.. found.Items.Select(item => item.Id)];
        string lookup = $"{Show(values)} {range} found [{string.Join(' ', actual)}]";
        trial.Count("lookups");
        if (!actual.Order().SequenceEqual(matches.Select(item => item.Id).Order()))
        {
            throw Fault(
                "a lookup differs from the scan", $"{lookup}, not [{string.Join(' ', matches.Select(m => m.Id))}]");
        }

        bool isOrdered = Enumerable.Range(0, plan.Paths.Length).All(i => _keys.ScalarAt(i).Promise == Promise.Ordered)
            && !matches.Exists(item => item.Key.Any(IndexKeys.IsNaN));
        if (isOrdered)
        {
            matches.Sort((left, right) => (descending ? -1 : 1) * left.Key.Zip(right.Key, _keys.Compare)
                .FirstOrDefault(order => order != 0, string.CompareOrdinal(left.Id, right.Id)));
            if (!actual.SequenceEqual(matches.Select(item => item.Id)))
            {
                throw Fault("a lookup is out of order", $"{lookup}, descending: {descending}");
            }
        }
    }
}
