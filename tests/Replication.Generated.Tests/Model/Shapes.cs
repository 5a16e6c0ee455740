using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>Describes a C# type. The oracle knows a type only by this description.</summary>
/// <param name="Code">The type's name in C#.</param>
public abstract record Shape(string Code)
{
    public abstract bool IsValueType { get; }

    public virtual IEnumerable<Shape> Parts => [];

    /// <summary>Lists the shapes that this one contains, each before its container, and then this one.</summary>
    public IEnumerable<Shape> Closure() => Parts.SelectMany(part => part.Closure()).Append(this);
}

/// <summary>A scalar or an optional one.</summary>
public sealed record Leaf(Scalar Scalar, bool IsOptional = false) : Shape(Scalar.Code + (IsOptional ? "?" : ""))
{
    public override bool IsValueType => !IsOptional && Scalar.Type.IsValueType;

    public Type Type => IsOptional ? Scalar.OptionalType : Scalar.Type;
}

/// <summary>A collection, a dictionary or a union.</summary>
public sealed record Generic(Container Kind, Shape[] Arguments) : Shape(Kind.CodeOf(Arguments))
{
    public override bool IsValueType => Kind.Has(Traits.Struct);

    public override IEnumerable<Shape> Parts => Arguments;

    public Shape Element => Arguments[^1];
}

public enum TypeKind
{
    Class,
    Record,
    Struct,

    /// <summary>A class whose <c>Equals</c> ignores its members, as that of an entity ignores most.</summary>
    Entity,
}

public enum Constructor
{
    Public,
    Private,

    /// <summary>Its parameters match no member, so the serializer cannot call it.</summary>
    Misnamed,
}

public enum Polymorphism
{
    Discriminated,
    WithoutDiscriminator,
    Undeclared,
}

/// <summary>A generated class, record or struct.</summary>
public sealed record Composite(string Code, TypeKind Kind, Member[] Members) : Shape(Code)
{
    public override bool IsValueType => Kind == TypeKind.Struct;

    public override IEnumerable<Shape> Parts =>
        Members.Concat(Subtypes.SelectMany(subtype => subtype.Members)).Select(member => member.Shape);

    /// <summary>Gets how many of the first members a base class declares.</summary>
    public int Inherited { get; init; }

    public Constructor Constructor { get; init; }

    /// <summary>Gets the derived types, each with only its own members.</summary>
    public Composite[] Subtypes { get; init; } = [];

    public Polymorphism Polymorphism { get; init; }

    public bool IsAbstract { get; init; }

    /// <summary>Gets the discriminator of a derived type, which is the same in each version.</summary>
    public string Tag { get; init; } = "";

    public JsonKnownNamingPolicy? Naming { get; init; }

    public JsonNumberHandling? Numbers { get; init; }

    public JsonIgnoreCondition? Ignore { get; init; }

    /// <summary>Gets the constructor's parameters. Optional ones come last.</summary>
    public Member[] Parameters =>
        [.. Members.Where(member => member.IsParameter).OrderBy(member => member.Initial is not null)];

    public bool HasDefaultConstructor => Constructor == Constructor.Public && Parameters is [] && !IsAbstract;
}

public enum Form
{
    Settable,
    InitOnly,
    PrivateSetter,

    /// <summary>A property without a setter, which the constructor sets.</summary>
    Parameter,

    /// <summary>An init-only property that the constructor sets, as in a positional record.</summary>
    Positional,
    GetOnly,

    /// <summary>A getter that returns a private field.</summary>
    Backed,
    Field,
    ReadOnlyField,

    /// <summary>A getter that calculates its result from a private field.</summary>
    Hidden,

    /// <summary>A getter that calculates its result from another member.</summary>
    Computed,

    /// <summary>A getter that returns another result each time.</summary>
    Clock,
}

/// <summary>A property or field.</summary>
/// <param name="Name">Its name, which no other member of the family has.</param>
/// <param name="Shape">Its type.</param>
/// <param name="Form">How it is declared.</param>
public sealed record Member(string Name, Shape Shape, Form Form)
{
    /// <summary>Gets the initial value: a scalar's sample, a collection's only element, or an empty string for an
    /// empty collection or a new object.</summary>
    public string? Initial { get; init; }

    /// <summary>Gets the name of the member from which this one is computed.</summary>
    public string? Source { get; init; }

    public string? JsonName { get; init; }

    public JsonIgnoreCondition? Ignore { get; init; }

    public JsonKnownNamingPolicy? Naming { get; init; }

    public JsonNumberHandling? Numbers { get; init; }

    public int? Order { get; init; }

    public bool IsIncluded { get; init; }

    public bool IsRequired { get; init; }

    public bool IsParameter => Form is Form.Parameter or Form.Positional;

    public bool IsField => Form is Form.Field or Form.ReadOnlyField;

    public bool HasState => Form is not (Form.Computed or Form.Clock);

    /// <summary>Gets whether the type says that this member does not come back.</summary>
    public bool IsIgnored =>
        Ignore is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting or JsonIgnoreCondition.WhenReading;

    public string CamelName => char.ToLowerInvariant(Name[0]) + Name[1..];

    public string FieldName =>
        IsField ? Name : Form is Form.Backed or Form.Hidden ? $"_{CamelName}" : $"<{Name}>k__BackingField";

    /// <summary>Gets the method of <see cref="Formulas"/> that its getter calls, if any.</summary>
    public string? Formula => Form switch
    {
        Form.Clock => nameof(Formulas.Now),
        Form.Hidden or Form.Computed => Shape.Code == "int" ? nameof(Formulas.Flip) : nameof(Formulas.Shout),
        _ => null,
    };
}
