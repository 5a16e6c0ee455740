using System.Linq.Expressions;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Generated;

/// <summary>Reads and writes the field behind a member. An instance of a struct is changed in its box.</summary>
public sealed record Slot(Func<object, object?> Get, Action<object, object?> Set);

/// <summary>Connects a family's descriptions with its real types, by their names in C#.</summary>
/// <param name="resolver">The serializer's metadata for the types.</param>
/// <param name="isCompiled">Whether that is source-generated, and the program has no dynamic code.</param>
public sealed class Bindings(IJsonTypeInfoResolver resolver, bool isCompiled)
{
    public IJsonTypeInfoResolver Resolver => resolver;

    public bool IsCompiled => isCompiled;

    public Dictionary<string, (Type Type, Func<object> Create)> Types { get; } = [];

    public Dictionary<(string Type, string Member), Slot> Slots { get; } = [];

    public Dictionary<string, Func<object?[], object>> Builders { get; } = [];

    public Dictionary<string, Client> Clients { get; } = [];

    public List<LambdaExpression> IndexMembers { get; } = [];

    public bool IsExactly(Composite type, object value) => Types[type.Code].Type == value.GetType();

    public Composite? SubtypeOf(Composite type, object value) =>
        Array.Find(type.Subtypes, subtype => IsExactly(subtype, value));

    /// <summary>Lists the members that hold a value's state, with those of its derived type.</summary>
    public IEnumerable<(Member Member, Slot Slot)> StateOf(Composite type, object value)
    {
        Composite[] owners = SubtypeOf(type, value) is { } subtype ? [type, subtype] : [type];
        return from owner in owners
               from member in owner.Members
               where member.HasState
               select (member, Slots[(owner.Code, member.Name)]);
    }
}
