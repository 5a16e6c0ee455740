using System.Linq.Expressions;
using Replication.Indexing;
using Replication.Kv;

namespace Replication.Patterns.Collections;

/// <summary>An index as a collection declares it. It turns the values of a lookup into a query. Immutable.</summary>
internal sealed class DeclaredIndex
{
    private readonly IndexedValue[] _values;

    /// <exception cref="ArgumentException">The index cannot work.</exception>
    public DeclaredIndex(
        string prefix, string name, ItemReader item, LambdaExpression?[] selectors, bool isUnique, bool ignoreCase)
    {
        ArgumentNullException.ThrowIfNull(selectors[0], "first");
        (string Path, IndexedValue Value, MemberRule Rule)[] members =
            [.. selectors.OfType<LambdaExpression>().Select(Describe)];
        _values = Array.ConvertAll(members, member => member.Value);
        if (ignoreCase && !Array.Exists(_values, value => value.WrittenType == IndexMemberType.String))
        {
            throw new ArgumentException(
                $"Index '{name}' has no string member, so it has no case to ignore.", nameof(ignoreCase));
        }

        Definition = new(
            prefix, name, members.Select(each => MemberOf(each.Path, each.Value.Type, each.Value.HasNoCase)), isUnique,
            new ReadingRules(Array.ConvertAll(members, member => member.Rule), Upgrades: []));
        Former = new(
            prefix, name, members.Select(each => MemberOf(each.Path, each.Value.WrittenType, each.Value.HadNoCase)),
            isUnique);

        IndexMember MemberOf(string path, IndexMemberType type, bool hasNoCase) =>
            new(path, type) { IgnoreCase = type == IndexMemberType.String && (ignoreCase || hasNoCase) };

        (string, IndexedValue, MemberRule) Describe(LambdaExpression selector)
        {
            try
            {
                PathStep[] path = MemberPath.Of(selector, item.Info);
                IndexedValue value = new(path[^1].Property);
                return (
                    string.Join('.', path.Select(step => step.Property.Name)), value,
                    MemberProbe.RuleOf(item, path, value, ignoreCase));
            }
            catch (NotSupportedException error)
            {
                throw new ArgumentException(
                    $"Index '{name}' of collection '{prefix}' cannot use '{MemberPath.BodyOf(selector)}'. "
                    + error.Message, error);
            }
        }
    }

    private DeclaredIndex(IndexedValue[] values, IndexDefinition definition) =>
        (_values, Definition) = (values, definition);

    public IndexDefinition Definition { get; }

    /// <summary>Gets what release 0.5 made of this declaration. Where a store has that index, it serves and enforces
    /// until <see cref="Definition"/> is ready. Null if it cannot stand in.</summary>
    public IndexDefinition? Former { get; }

    /// <summary>Gets this index for items that must have had some upgrades. Any other item is a problem of it.
    /// </summary>
    public DeclaredIndex Requiring(IReadOnlyCollection<string> upgrades) => upgrades.Count == 0 ? this : new(
        _values,
        new(
            Definition.Prefix, Definition.Name, Definition.Members, Definition.IsUnique,
            Definition.Rules! with { Upgrades = [.. upgrades] }));

    /// <summary>Finds the index that enforces this declaration, or else the one that will; null if there is none.
    /// </summary>
    public IndexInfo? FindIn(IndexListing listing)
    {
        (IndexInfo? own, IndexInfo? former) = (listing.Find(Definition), listing.Find(Former));
        return own is not { IsEnforced: true } && former is { IsEnforced: true } ? former : own ?? former;
    }

    /// <exception cref="ArgumentException">It is unique, and its keys are spread over the partitions.</exception>
    public void CheckLayout(string store, int partitions) =>
        KeyChecks.CheckIndex(Definition, new(store, 0, partitions));

    /// <summary>Tells whether a query has a range that its index would order by the names of an enum.</summary>
    public bool IsAlphabetical(IndexQuery query) => (query.From ?? query.To) is not null
        && _values[query.Match.Count].IsNamedEnum
        && query.Index.Members[query.Match.Count].Type == IndexMemberType.String;

    /// <exception cref="ArgumentException">The values do not fit the members.</exception>
    public IndexQuery QueryOf(IReadOnlyList<object?> values, IndexRange? range)
    {
        ArgumentNullException.ThrowIfNull(values);
        bool hasRange = (range?.From ?? range?.To) is not null;
        if (values.Count + (hasRange ? 1 : 0) > _values.Length)
        {
            throw new ArgumentException(
                $"The lookup has {values.Count} value(s){(hasRange ? " and a range" : "")}, but index {Definition} "
                + $"has only {string.Join(", ", Definition.Members.Select(member => $"'{member.Path}'"))}.",
                nameof(values));
        }

        IndexQuery query = new(Definition)
        {
            Match = [.. values.Select(JsonOf)],
            From = range?.From is { } from ? JsonOf(from, values.Count) : null,
            To = range?.To is { } to ? JsonOf(to, values.Count) : null,
            ExcludesFrom = range?.ExcludesFrom == true,
            IncludesTo = range?.IncludesTo == true,
        };
        if (IsAlphabetical(query))
        {
            throw new ArgumentException(
                $"Member '{Definition.Members[values.Count].Path}' of index {Definition} is stored by name, so a range "
                + "would be alphabetical. Look each value up, or store the enum as a number.", nameof(range));
        }

        _ = query.ToRange();
        return query;
    }

    private string JsonOf(object? value, int member) => _values[member].ToJson(value) ?? throw new ArgumentException(
        $"Member '{Definition.Members[member].Path}' of index {Definition} has the type {_values[member].TypeName}, "
        + $"but the lookup has a {value!.GetType().Name} for it.");
}
