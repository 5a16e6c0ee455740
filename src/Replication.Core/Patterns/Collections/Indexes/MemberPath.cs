using System.Linq.Expressions;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Patterns.Collections;

/// <summary>One property on the way from an item to an indexed member.</summary>
/// <param name="Owner">The contract of the object that has it.</param>
/// <param name="Property">The property.</param>
/// <param name="Code">Its declaration.</param>
internal sealed record PathStep(JsonTypeInfo Owner, JsonPropertyInfo Property, MemberInfo Code)
{
    public override string ToString() => $"{Owner.Type.Name}.{Code.Name}";
}

/// <summary>Finds the properties of an expression such as <c>order => order.Address.City</c>, without compiling it.
/// </summary>
internal static class MemberPath
{
    /// <exception cref="NotSupportedException">An index would miss the member in some items. The message says why.
    /// </exception>
    public static PathStep[] Of(LambdaExpression selector, JsonTypeInfo item)
    {
        List<PathStep> path = [];
        foreach (MemberInfo member in MembersOf(selector))
        {
            JsonTypeInfo owner = Unwrap(path is [.., var parent] ? InfoOf(parent.Property) : item);
            JsonPropertyInfo property = Find(owner, member);
            foreach (JsonDerivedType derived in owner.PolymorphismOptions?.DerivedTypes ?? [])
            {
                JsonPropertyInfo inherited = Find(owner.Options.GetTypeInfo(derived.DerivedType), member);
                if (inherited.Name != property.Name || inherited.PropertyType != property.PropertyType
                    || inherited.CustomConverter?.GetType() != property.CustomConverter?.GetType())
                {
                    throw new NotSupportedException(
                        $"{derived.DerivedType.Name} writes {member.Name} differently than {owner.Type.Name}. Give "
                        + "both the same JSON name and converter.");
                }
            }

            path.Add(new(owner, property, member));
        }

        return [.. path];
    }

    /// <summary>Gets the expression as its author wrote it, without the conversion to object.</summary>
    public static Expression BodyOf(LambdaExpression selector) =>
        selector.Body is UnaryExpression { NodeType: ExpressionType.Convert } boxing && boxing.Type == typeof(object)
            ? boxing.Operand
            : selector.Body;

    /// <summary>Gets the contract that has the properties of a nullable struct.</summary>
    public static JsonTypeInfo Unwrap(JsonTypeInfo info) =>
        info.Kind != JsonTypeInfoKind.None && Nullable.GetUnderlyingType(info.Type) is { } inner
            ? info.Options.GetTypeInfo(inner)
            : info;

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
            + MemberProbe.InsteadOfComputed);
    }

    private static JsonTypeInfo InfoOf(JsonPropertyInfo parent) => parent switch
    {
        { CustomConverter: not null } => throw new NotSupportedException(
            $"A converter writes '{parent.Name}', so the names inside it are unknown. Add a property for the value."),
        { Options.ReferenceHandler: { } handler } when handler != ReferenceHandler.IgnoreCycles =>
            throw new NotSupportedException(
                $"With a ReferenceHandler, '{parent.Name}' may be stored as a reference. Index a member of the item."),
        _ => parent.Options.GetTypeInfo(parent.PropertyType),
    };

    private static JsonPropertyInfo Find(JsonTypeInfo owner, MemberInfo member)
    {
        string subject = $"{owner.Type.Name}.{member.Name}";
        if (owner.Kind != JsonTypeInfoKind.Object)
        {
            throw new NotSupportedException(
                $"{owner.Type.Name} is not stored as a JSON object with known members, so {subject} is not in the "
                + "JSON. Add a property for the value.");
        }

        IList<JsonPropertyInfo> all = owner.Properties;
        JsonPropertyInfo? property =
            all.FirstOrDefault(each => ((each.AttributeProvider as MemberInfo)?.Name ?? each.Name) == member.Name);
        if (property is not { Get: not null, IsExtensionData: false } || IsNeverWritten(property))
        {
            throw new NotSupportedException(
                $"{subject} is not stored. Make it a public property without [JsonIgnore], or add [JsonInclude].");
        }

        string? problem = property.Name.Contains('.') || property.Name == ""
            ? $"has the JSON name '{property.Name}', but dots separate the names of a path. Rename it"
            : all.FirstOrDefault(each => each != property && each.Get is not null
                && each.Name.Equals(property.Name, StringComparison.OrdinalIgnoreCase)) is { } twin
            ? $"is stored as '{property.Name}' beside '{twin.Name}', and an index ignores the case of names. Rename one"
            : null;
        return problem is null ? property : throw new NotSupportedException($"{subject} {problem}.");
    }

    // Leaving out some values does no harm, because the index gives a missing member the value that it is read as.
    private static bool IsNeverWritten(JsonPropertyInfo property)
    {
        JsonSerializerOptions options = property.Options;
        var code = property.AttributeProvider as MemberInfo;
        return code?.GetCustomAttribute<JsonIgnoreAttribute>(inherit: false)?.Condition is { } own
            ? own is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting
            : property is { Set: null, ShouldSerialize: null }
                && (code is FieldInfo ? options.IgnoreReadOnlyFields : options.IgnoreReadOnlyProperties);
    }
}
