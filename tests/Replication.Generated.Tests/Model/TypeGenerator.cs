using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>Draws types and members. Each is valid C#, and a valid contract for the serializer.</summary>
internal sealed class TypeGenerator(int seed, Random random)
{
    private static readonly Scalar[] Plain = [.. Scalars.All.Where(scalar => scalar.Converter is null)];
    private static readonly Scalar[] Keys = [Scalars.Text, Scalars.Text, Scalars.Text, Scalars.Count, Scalars.Colors];

    private int _names;

    public string TypeName(string stem) => $"{stem}{seed}x{++_names}";

    public string MemberName() => random.Pick("Name", "HomeCity", "URLPath", "Größe", "Ärger", "dueAt") + ++_names;

    public Composite Type(int depth, bool isCase = false)
    {
        // A struct is rare, because the runtime compiles the serializer's generic code again for each.
        TypeKind kind = !isCase && random.OneIn(depth == 0 ? 150 : 40)
            ? TypeKind.Struct
            : random.Pick(TypeKind.Class, TypeKind.Class, TypeKind.Record, TypeKind.Record, TypeKind.Entity);
        bool isBase = !isCase && kind != TypeKind.Struct && random.OneIn(depth == 0 ? 16 : 6);
        Composite type = new(TypeName(depth == 0 ? "Item" : "Part"), kind, isCase ? [Marker()] : [])
        {
            Naming = random.OneIn(20) ? Naming() : null,
            Numbers = random.OneIn(30) ? Numbers() : null,
            Ignore = random.OneIn(30) ? JsonIgnoreCondition.WhenWritingDefault : null,
        };
        bool hasParameters = !isBase && random.OneIn(3);
        for (int count = random.Next(1, depth == 0 ? 5 : 3); count > 0; count--)
        {
            type = type with { Members = [.. type.Members, Member(type, depth, hasParameters)] };
        }

        if (isBase)
        {
            return type with
            {
                Subtypes = [.. Enumerable.Range(0, random.Next(1, 3)).Select(_ => Subtype(kind, depth))],
                Polymorphism = random.OneIn(4) ? random.Pick(Enum.GetValues<Polymorphism>()) : default,
                IsAbstract = random.OneIn(2),
            };
        }

        return kind == TypeKind.Struct ? type : type with
        {
            Inherited = !hasParameters && random.OneIn(6) ? 1 : 0,
            Constructor = random.OneIn(15) ? Constructor.Private
                : hasParameters && random.OneIn(50) ? Constructor.Misnamed
                : Constructor.Public,
        };
    }

    public Composite Subtype(TypeKind kind, int depth)
    {
        Composite subtype = new(TypeName("Case"), kind, []) { Tag = $"tag{_names}" };
        return random.OneIn(4) ? subtype : subtype with { Members = [Member(subtype, depth + 1, random.OneIn(3))] };
    }

    public Member Member(Composite owner, int depth, bool mayBeParameter)
    {
        bool isId = depth > 0 && owner.Tag == "" && owner.Subtypes is [] && random.OneIn(8)
            && owner.Members.All(member => member.Name != "Id");
        string name = isId ? "Id" : MemberName();
        Member[] sources = [.. owner.Members.Where(member =>
            member is { Shape: Leaf { Code: "int" or "string", Scalar.Converter: null }, Formula: null }
            && !member.IsIgnored)];
        if (sources is not [] && random.OneIn(6))
        {
            Member source = random.Pick(sources);
            return new(name, source.Shape, Form.Computed) { Source = source.Name };
        }

        if (random.OneIn(30))
        {
            return random.OneIn(2)
                ? new(name, new Leaf(Scalars.Ticks), Form.Clock)
                : new(name, new Leaf(random.Pick(Scalars.Count, Scalars.Text)), Form.Hidden);
        }

        Form form = mayBeParameter && !random.OneIn(4) ? random.Pick(Form.Parameter, Form.Positional)
            : random.OneIn(3) ? random.Pick(Form.PrivateSetter, Form.GetOnly, Form.Backed, Form.Field, Form.InitOnly)
            : random.OneIn(50) ? Form.ReadOnlyField
            : Form.Settable;
        return Decorate(new(name, isId ? new Leaf(Scalars.Count) : Shape(depth), form), owner);
    }

    /// <summary>Draws a member's initial value and attributes.</summary>
    public Member Decorate(Member member, Composite owner)
    {
        JsonIgnoreCondition? ignore = random.OneIn(8) ? random.Pick(Enum.GetValues<JsonIgnoreCondition>()) : null;
        bool isInvalid = ignore == JsonIgnoreCondition.WhenWritingNull && member.Shape.IsValueType;
        bool isFilled = member is { Form: Form.GetOnly or Form.Backed, Shape: Generic };
        member = member with
        {
            Initial = !owner.IsValueType && (isFilled || random.OneIn(4)) ? Initial(member) : null,
            Ignore = isInvalid ? JsonIgnoreCondition.WhenWritingDefault : ignore,
            JsonName = random.OneIn(10) ? random.Pick("n", "a.b ", "it's/", "Übel~") + ++_names : null,
            Naming = random.OneIn(25) ? Naming() : null,
            Numbers = member.Shape is Leaf { Scalar.IsNumber: true } && random.OneIn(10) ? Numbers() : null,
            Order = random.OneIn(20) ? random.Next(-1, 2) : null,
            IsIncluded = (member.IsField || member.Form == Form.PrivateSetter) && random.OneIn(2),
        };
        return member with { IsRequired = member is { Form: Form.Settable, IsIgnored: false } && random.OneIn(30) };
    }

    public Leaf Leaf(Scalar scalar) => new(scalar, scalar.Type.IsValueType && random.OneIn(4));

    public Shape Shape(int depth) => random.Next(20) switch
    {
        < 7 => Leaf(random.Pick(Scalars.All[..8])),
        < 13 => Leaf(random.Pick(Scalars.All)),
        < 17 => Collection(depth),
        _ when depth > 1 => new Leaf(Scalars.Text),
        _ => random.OneIn(12) ? Union(depth) : Type(depth + 1),
    };

    private Generic Collection(int depth)
    {
        Container kind = random.OneIn(4) ? Container.List : random.Pick(Container.Collections);
        bool isSimple = kind == Container.List || kind == Container.Array;

        // Only lists and arrays take every scalar: each other combination costs the runtime many milliseconds.
        Shape element = kind.Has(Traits.Unordered) || depth > 1 || random.OneIn(2)
            ? isSimple && random.OneIn(3) ? Leaf(random.Pick(Plain)) : new Leaf(random.Pick(Keys[2..4]))
            : random.OneIn(8) ? Collection(depth + 1) : Type(depth + 1);

        // The serializer writes an array of bytes as one string.
        element = element.Code == "byte" ? new Leaf(Scalars.Count) : element;
        return new(kind, kind.Has(Traits.Map) ? [new Leaf(random.Pick(Keys)), element] : [element]);
    }

    private Generic Union(int depth) => random.Next(3) switch
    {
        0 => new(Container.Either, [Type(depth + 1, isCase: true), new Leaf(Scalars.Text)]),
        1 => new(Container.Either, [Type(depth + 1, isCase: true), Type(depth + 1, isCase: true)]),
        _ => new(Container.Classified, [Type(depth + 1, isCase: true), Type(depth + 1, isCase: true)]),
    };

    // A classifier tells the cases of a union apart by this member.
    private Member Marker() => new(MemberName(), new Leaf(Scalars.Flag), Form.Settable)
    {
        IsRequired = true,
        Ignore = JsonIgnoreCondition.Never,
    };

    private string? Initial(Member member) => member.Shape switch
    {
        Leaf { Code: "int" or "bool" or "string" } leaf => random.Pick(leaf.Scalar.Samples),
        _ when member.IsParameter => null,
        Leaf { Scalar.Code: "Guid" or "DateTime" } when random.OneIn(2) => Scalars.Fresh,
        Leaf leaf => random.Pick(leaf.Scalar.Samples),
        Generic { Arguments: [Leaf { Code: "int" or "string" }] } when random.OneIn(3) => "7",
        Generic generic when !generic.Kind.Has(Traits.Union) => "",
        Composite { HasDefaultConstructor: true, IsValueType: false } => "",
        _ => null,
    };

    private JsonKnownNamingPolicy Naming() => random.Pick(
        JsonKnownNamingPolicy.CamelCase, JsonKnownNamingPolicy.SnakeCaseUpper, JsonKnownNamingPolicy.KebabCaseLower);

    private JsonNumberHandling Numbers() => random.Pick(
        JsonNumberHandling.Strict, JsonNumberHandling.AllowReadingFromString,
        JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString);
}
