using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Finds the members that would be read as their defaults because the JSON has no value for them.</summary>
internal static class MissingMembers
{
    /// <summary>Lists those of one object, except the ones that declare that they may be absent.</summary>
    public static ShapeMember[] In(JsonElement json, JsonShape shape) =>
    [
        .. shape.Members.Except(json.EnumerateObject().Select(property => shape.Find(property.Name)))
            .OfType<ShapeMember>().Where(member => NeedsValue(member, shape)),
    ];

    /// <summary>Describes an object that lacks a member and has an unknown one, as after a rename; otherwise null.
    /// </summary>
    /// <remarks>Either alone is an ordinary change: a member was added or removed.</remarks>
    public static string? FindRename(ReadOnlyMemory<byte> stored, JsonShape declared)
    {
        using JsonDocument document = declared.Model.Parse(stored);
        JsonElement json = document.RootElement;
        return UnknownMembers.MayBeIn(json, declared) ? FindRename(json, declared.Unwrap(json).Shape) : null;
    }

    private static string? FindRename(JsonElement json, JsonShape declared)
    {
        JsonShape shape = declared.DerivedFor(json) ?? declared;
        if (json.ValueKind == JsonValueKind.Object && shape is { Kind: JsonTypeInfoKind.Object, HoldsUnknown: false }
            && json.EnumerateObject().Select(property => property.Name)
                .FirstOrDefault(name => shape.Find(name) is null && !declared.IsMetadata(name)) is { } unknown
            && In(json, shape) is [var missing, ..])
        {
            return $"no value for {missing}, but the unknown member '{unknown}'";
        }

        return declared.PartsOf(json).Select(part => FindRename(part.Json, part.Shape))
            .FirstOrDefault(found => found is not null);
    }

    // A condition such as WhenWritingNull also says that the member may be absent.
    private static bool NeedsValue(ShapeMember member, JsonShape owner) =>
        member is { IsAssigned: true, IsExtensionData: false }
        && owner.Info!.Properties.FirstOrDefault(each => each.Name == member.Name) is JsonPropertyInfo property
        && property.AssociatedParameter?.HasDefaultValue != true
        && PrivateState.ConditionOf(property.AttributeProvider) is null or JsonIgnoreCondition.Never;
}
