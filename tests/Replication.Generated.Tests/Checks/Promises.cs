using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>Knows what "What comes back" in the manual promises to accept.</summary>
internal sealed class Promises(Bindings bindings, Values values, Settings settings)
{
    private bool StoresFields => settings == Settings.LibraryDefaults || settings.Has(Settings.IncludeFields);

    /// <summary>Reduces a name to what all naming policies keep.</summary>
    public static string Plain(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();

    /// <summary>Lists the members and types that a refusal may name. If there is none, the write must be accepted.
    /// </summary>
    public List<string> SuspectsIn(Composite type, object value) => [.. InType(type), .. InValue(type, value)];

    /// <summary>Lists the suspects that every value of a type has, even one in which they are absent.</summary>
    public IEnumerable<string> InType(Shape shape) => shape switch
    {
        Leaf { Scalar: var scalar } => If(
            scalar.Promise == Promise.None || (scalar.Promise == Promise.Fields && !StoresFields)
                || (scalar.Code.StartsWith("KeyValuePair", StringComparison.Ordinal)
                    && settings.Has(Settings.IgnoreReadOnly)),
            scalar.Type.Name),

        // Elements that come back in another order differ in any of their members.
        Generic generic =>
        [
            .. If(IsDoubtful(generic), [generic.Kind.Builder, .. NamesWithin(generic)]),
            .. generic.Arguments.SelectMany(InType),
        ],
        _ => InComposite((Composite)shape),
    };

    private static string[] If(bool condition, params string[] names) => condition ? names : [];

    private static string[] NamesOf(Member member) => [member.Name, member.JsonName ?? member.Name];

    private static IEnumerable<string> NamesWithin(Shape outer) => outer.Closure().SelectMany(shape =>
        shape is Composite type ? type.Members.Concat(type.Subtypes.SelectMany(s => s.Members)).SelectMany(NamesOf)
        : shape is Leaf { Scalar.Group: "other" } leaf ? [leaf.Scalar.Type.Name]
        : []);

    private static string[] Through(Member member, IEnumerable<string> inner) =>
        inner.ToArray() is [_, ..] suspects ? [.. suspects, .. NamesOf(member)] : [];

    private static bool IsAwkward(Scalar scalar, object value) =>
        Array.Exists(scalar.Awkward, sample => scalar.Parse(sample).Equals(value))
        || (scalar.IsNumber && $"{value}".Contains("Infinity", StringComparison.Ordinal))
        || (value is decimal && !value.Equals(Scalars.Data(scalar, value)));

    private static IEnumerable<string> ComputedFrom(Composite type, List<string> suspects) =>
        type.Members.Concat(type.Subtypes.SelectMany(subtype => subtype.Members))
            .Where(member => member.Source is { } source && suspects.Contains(source)).SelectMany(NamesOf);

    private bool IsDoubtful(Generic generic) => generic.Kind.Has(Traits.Doubtful)
        || (generic.Kind == Container.Either && generic.Element is Composite)
        || (generic.Kind.Has(Traits.Map) && settings.Has(Settings.CamelCaseKeys));

    private IEnumerable<string> InComposite(Composite type)
    {
        bool isDoubtful = type.Constructor == Constructor.Misnamed
            || (type.Constructor == Constructor.Private && bindings.IsCompiled)
            || (type.IsAbstract && type.Polymorphism != Polymorphism.Discriminated);
        List<string> suspects =
        [
            .. If(isDoubtful, [type.Code, .. type.Members.Concat(type.Subtypes.SelectMany(s => s.Members))
                .SelectMany(NamesOf), .. type.Subtypes.Select(subtype => subtype.Code)]),
            .. type.Subtypes.SelectMany(InComposite),
            .. type.Members.Where(member => member.Ignore != JsonIgnoreCondition.Always)
                .SelectMany(member => Through(member, InType(member.Shape)
                    .Concat(IsDoubtful(member) ? NamesWithin(member.Shape).Append(member.Name) : []))),
        ];
        return [.. suspects, .. ComputedFrom(type, suspects)];
    }

    private bool IsDoubtful(Member member)
    {
        bool isSkipped = settings.Has(Settings.IgnoreReadOnly);
        bool isFillable = member is { Initial: not null, Shape: Generic list } && list.Kind.Has(Traits.Mutable);
        return member.Ignore is JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting
            || (settings.Has(Settings.Populate) && member is { Initial: not null, Shape: not Leaf })
            || member.Form switch
            {
                Form.Hidden or Form.ReadOnlyField => true,
                Form.Field => !member.IsIncluded && !StoresFields,
                Form.GetOnly or Form.Backed =>
                    isSkipped || member.Shape.Code == "object" || (bindings.IsCompiled && !isFillable),
                Form.PrivateSetter or Form.Parameter => isSkipped,
                _ => false,
            };
    }

    private IEnumerable<string> InValue(Shape shape, object? value)
    {
        switch (shape)
        {
            case var _ when value is null:
                return [];
            case Leaf leaf:
                return If(IsAwkward(leaf.Scalar, value), leaf.Scalar.Type.Name);
            case Generic generic when Values.IsUnset(generic, value):
                return [generic.Kind.Builder];
            case Generic union when value is IUnion:
                (Shape inner, object content) = values.CaseOf(union, value);
                return InValue(inner, content);
            case Generic generic:
                return Values.ElementsOf(generic, value).SelectMany(element => InValue(generic.Element, element))
                    .Concat((generic.Kind.Has(Traits.Map) ? Values.EntriesOf(value) : [])
                        .SelectMany(entry => InValue(generic.Arguments[0], entry.Key)));
            default:
                return InObject((Composite)shape, value);
        }
    }

    private List<string> InObject(Composite type, object value)
    {
        List<string> suspects = [];
        if (type.Polymorphism != Polymorphism.Discriminated && bindings.SubtypeOf(type, value) is { } subtype)
        {
            suspects.AddRange([subtype.Code, .. subtype.Members.SelectMany(NamesOf)]);
        }

        foreach ((Member member, Slot slot) in bindings.StateOf(type, value))
        {
            bool isWritten = member.Ignore != JsonIgnoreCondition.Always;
            suspects.AddRange(isWritten ? Through(member, InValue(member.Shape, slot.Get(value))) : []);
        }

        return [.. suspects, .. ComputedFrom(type, suspects)];
    }
}
