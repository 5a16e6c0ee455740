using System.Linq.Expressions;
using Replication.Kv;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>An index as a collection declares it. It turns the values of a lookup into a query. Immutable.</summary>
internal sealed class DeclaredIndex
{
    private readonly IndexedValue[] _values;

    /// <exception cref="ArgumentException">The index cannot work.</exception>
    public DeclaredIndex(
        string prefix, string name, JsonShape item, LambdaExpression?[] selectors, bool isUnique, bool ignoreCase)
    {
        ArgumentNullException.ThrowIfNull(selectors[0], "first");
        (string Path, IndexedValue Value)[] members = [.. selectors.OfType<LambdaExpression>().Select(Describe)];
        _values = Array.ConvertAll(members, member => member.Value);
        if (ignoreCase && !Array.Exists(_values, value => value.Type == IndexMemberType.String))
        {
            throw new ArgumentException(
                $"Index '{name}' has no string member, so it has no case to ignore.", nameof(ignoreCase));
        }

        Definition = new(
            prefix, name,
            members.Select(member => new IndexMember(member.Path, member.Value.Type)
            {
                IgnoreCase = member.Value.HasNoCase || (ignoreCase && member.Value.Type == IndexMemberType.String),
            }),
            isUnique);

        (string, IndexedValue) Describe(LambdaExpression selector)
        {
            try
            {
                (string path, var property) = MemberPath.Of(selector, item);
                return (path, new(property));
            }
            catch (NotSupportedException error)
            {
                throw new ArgumentException(
                    $"Index '{name}' of collection '{prefix}' cannot use '{MemberPath.BodyOf(selector)}'. "
                    + error.Message, error);
            }
        }
    }

    public IndexDefinition Definition { get; }

    /// <exception cref="ArgumentException">It is unique, and its keys are spread over the partitions.</exception>
    public void CheckLayout(string store, int partitions) =>
        KeyValueChecks.CheckIndex(Definition, new(store, 0, partitions));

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

        if (hasRange && _values[values.Count].IsNamedEnum)
        {
            throw new ArgumentException(
                $"Member '{Definition.Members[values.Count].Path}' of index {Definition} is stored by name, so a range "
                + "would be alphabetical. Look each value up, or store the enum as a number.", nameof(range));
        }

        IndexQuery query = new(Definition)
        {
            Match = [.. values.Select(JsonOf)],
            From = range?.From is { } from ? JsonOf(from, values.Count) : null,
            To = range?.To is { } to ? JsonOf(to, values.Count) : null,
            ExcludesFrom = range?.ExcludesFrom == true,
            IncludesTo = range?.IncludesTo == true,
        };
        _ = query.ToRange();
        return query;
    }

    private string JsonOf(object? value, int member) => _values[member].ToJson(value) ?? throw new ArgumentException(
        $"Member '{Definition.Members[member].Path}' of index {Definition} has the type {_values[member].TypeName}, "
        + $"but the lookup has a {value!.GetType().Name} for it.");
}
