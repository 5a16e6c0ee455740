using System.Linq.Expressions;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>Finds the JSON names of an expression such as <c>order => order.Address.City</c>, without compiling it.
/// </summary>
internal static class MemberPath
{
    /// <summary>Gets the names joined by dots, and the last property.</summary>
    /// <exception cref="NotSupportedException">An index would miss the member in some items. The message says why.
    /// </exception>
    public static (string Path, JsonPropertyInfo Property) Of(LambdaExpression selector, JsonShape item)
    {
        List<JsonPropertyInfo> path = [];
        foreach (MemberInfo member in MembersOf(selector))
        {
            JsonShape owner = path is [.., var parent] ? ShapeOf(parent, item.Model) : item;
            JsonPropertyInfo property = Find(owner, member);
            foreach (JsonDerivedType derived in owner.Info!.PolymorphismOptions?.DerivedTypes ?? [])
            {
                JsonPropertyInfo inherited = Find(item.Model.ShapeOf(derived.DerivedType), member);
                if (inherited.Name != property.Name || inherited.PropertyType != property.PropertyType
                    || inherited.CustomConverter?.GetType() != property.CustomConverter?.GetType())
                {
                    throw new NotSupportedException(
                        $"{derived.DerivedType.Name} writes {member.Name} differently than {owner.Type.Name}. Give "
                        + "both the same JSON name and converter.");
                }
            }

            path.Add(property);
        }

        return (string.Join('.', path.Select(property => property.Name)), path[^1]);
    }

    /// <summary>Gets the expression as its author wrote it, without the conversion to object.</summary>
    public static Expression BodyOf(LambdaExpression selector) =>
        selector.Body is UnaryExpression { NodeType: ExpressionType.Convert } boxing && boxing.Type == typeof(object)
            ? boxing.Operand
            : selector.Body;

    private static Stack<MemberInfo> MembersOf(LambdaExpression selector)
    {
        Stack<MemberInfo> members = [];
        Expression? at = BodyOf(selector);
        for (; at is MemberExpression access; at = access.Expression)
        {
            if (access is not { Member.Name: "Value", Expression.Type: var type }
                || Nullable.GetUnderlyingType(type) is null)
            {
                members.Push(access.Member);
            }
        }

        return at is ParameterExpression && members.Count > 0 ? members : throw new NotSupportedException(
            "The store reads the stored JSON, and runs no code. Name a property, as in 'order => order.Address.City'. "
            + "To index a computed value, add a property for it.");
    }

    private static JsonShape ShapeOf(JsonPropertyInfo parent, JsonModel model) => parent switch
    {
        { CustomConverter: not null } => throw new NotSupportedException(
            $"A converter writes '{parent.Name}', so the names inside it are unknown. Add a property for the value."),
        _ when model.PreservesReferences => throw new NotSupportedException(
            $"With a ReferenceHandler, '{parent.Name}' may be stored as a reference. Index a member of the item."),
        _ => model.ShapeOf(parent.PropertyType),
    };

    private static JsonPropertyInfo Find(JsonShape owner, MemberInfo member)
    {
        string subject = $"{owner.Type.Name}.{member.Name}";
        if (owner.Kind != JsonTypeInfoKind.Object)
        {
            throw new NotSupportedException(
                $"{owner.Type.Name} is not stored as a JSON object with known members, so {subject} is not in the "
                + "JSON. Add a property for the value.");
        }

        IList<JsonPropertyInfo> all = owner.Info!.Properties;
        JsonPropertyInfo? property =
            all.FirstOrDefault(each => ((each.AttributeProvider as MemberInfo)?.Name ?? each.Name) == member.Name);
        if (property is not { Get: not null, IsExtensionData: false })
        {
            throw new NotSupportedException(
                $"{subject} is not stored. Make it a public property without [JsonIgnore], or add [JsonInclude].");
        }

        string? problem = OmissionOf(property) ?? (property.Name.Contains('.') || property.Name == ""
            ? $"has the JSON name '{property.Name}', but dots separate the names of a path. Rename it"
            : all.FirstOrDefault(each => each != property && each.Get is not null
                && Ascii.EqualsIgnoreCase(each.Name, property.Name)) is { } twin
            ? $"is stored as '{property.Name}' beside '{twin.Name}', and an index ignores the case of names. Rename one"
            : null);
        return problem is null ? property : throw new NotSupportedException($"{subject} {problem}.");
    }

    // Leaving out a null does no harm, because a missing member counts as null.
    private static string? OmissionOf(JsonPropertyInfo property)
    {
        JsonSerializerOptions options = property.Options;
        var code = property.AttributeProvider as MemberInfo;
        JsonIgnoreCondition? own = code?.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition;
        bool ignoresReadOnly = code is FieldInfo ? options.IgnoreReadOnlyFields : options.IgnoreReadOnlyProperties;
        const string Remedy = "Mark it [JsonIgnore(Condition = JsonIgnoreCondition.Never)]";
        return (own ?? options.DefaultIgnoreCondition) switch
        {
            JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting => $"is not stored. {Remedy}",
            JsonIgnoreCondition.WhenWritingDefault when property.PropertyType.IsValueType
                && Nullable.GetUnderlyingType(property.PropertyType) is null =>
                $"is left out when it has its default value, which the index would take for null. {Remedy}",
            _ when own is not null => null,
            _ when property.ShouldSerialize is not null =>
                "has a ShouldSerialize condition, and the index would take an omitted value for null. Remove it",
            _ when property.Set is null && ignoresReadOnly => $"is read-only, so the options leave it out. {Remedy}",
            _ => null,
        };
    }
}
