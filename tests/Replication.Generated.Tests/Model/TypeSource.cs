namespace Replication.Generated;

/// <summary>Writes generated types as C#, for reports and for the native application.</summary>
public static class TypeSource
{
    /// <summary>Gets a family's types, with its options and its index in comments.</summary>
    public static string Of(Family family) => string.Join('\n',
    [
        .. family.Releases.Select(release => $"// {release.Type.Code}: {release.Settings}"),
        .. family.Index is { } index ? [Describe(family, index)] : Array.Empty<string>(),
        .. family.Shapes().OfType<Composite>().SelectMany(Declare),
    ]);

    public static string Lambda(Member[] path) => $"x => x.{string.Join('.', path.Select(member => member.Name))}";

    public static string Builder(Generic generic) =>
        $"Build.{generic.Kind.Builder}<{string.Join(", ", generic.Arguments.Select(argument => argument.Code))}>";

    public static string Quote(string text) => '"' + string.Concat(text.Select(each =>
        each is >= ' ' and <= '~' and not ('"' or '\\') ? each.ToString() : $"\\u{(int)each:X4}")) + '"';

    private static string Describe(Family family, IndexPlan index) =>
        $"// {family.Releases[index.Release].Type.Code} has an index on {string.Join(", ", index.Paths.Select(Lambda))}"
        + $", unique: {index.IsUnique}, ignoreCase: {index.IgnoresCase}";

    private static IEnumerable<string> Declare(Composite type)
    {
        string? parent = type.Inherited > 0 ? $"{type.Code}Base" : null;
        return
        [
            .. parent is null ? [] : Declare(new(parent, type.Kind, type.Members[..type.Inherited]), null),
            .. Declare(type, parent),
            .. type.Subtypes.SelectMany(subtype => Declare(subtype, type.Code)),
        ];
    }

    private static List<string> Declare(Composite type, string? parent)
    {
        List<string> lines = [.. Annotation.Of(type).Select(Attribute)];
        lines.AddRange(type.Polymorphism == Polymorphism.Undeclared ? [] : type.Subtypes.Select(subtype =>
            $"[JsonDerivedType(typeof({subtype.Code})"
            + (type.Polymorphism == Polymorphism.Discriminated ? $", \"{subtype.Tag}\")]" : ")]")));
        string keyword = type.Kind switch { TypeKind.Record => "record", TypeKind.Struct => "struct", _ => "class" };
        lines.Add($"public {(type.IsAbstract ? "abstract " : "")}{keyword} {type.Code}{(parent is null ? "" : " : ")}"
            + parent);
        lines.Add("{");
        if (type.Parameters is not [] || type.Constructor == Constructor.Private)
        {
            lines.Add($"    {ConstructorOf(type)}");
        }

        lines.AddRange(type.Members.Skip(type.Inherited).Select(member =>
            $"    {string.Concat(Annotation.Of(member).Select(each => Attribute(each) + " "))}{Declare(member)}"));
        if (type.Kind == TypeKind.Entity && parent is null)
        {
            lines.Add("    public override bool Equals(object other) => true; public override int GetHashCode() => 0;");
        }

        lines.Add("}");
        return lines;
    }

    private static string ConstructorOf(Composite type)
    {
        bool isPrivate = type.Constructor == Constructor.Private;
        string suffix = type.Constructor == Constructor.Misnamed ? "Value" : "";
        IEnumerable<string> parameters = type.Parameters.Select(member =>
            $"{member.Shape.Code} {member.CamelName}{suffix}{(member.Initial is null ? "" : " = ")}{Initial(member)}");
        return (type.Parameters is not [] && (isPrivate || type.IsValueType) ? "[JsonConstructor] " : "")
            + $"{(isPrivate ? "private" : "public")} {type.Code}({string.Join(", ", parameters)}) {{ "
            + string.Concat(type.Parameters.Select(member => $"this.{member.Name} = {member.CamelName}{suffix}; "))
            + "}";
    }

    private static string Declare(Member member)
    {
        string start = $"public {member.Shape.Code} {member.Name}";
        string initial = member.Initial is null || member.IsParameter ? "" : $" = {Initial(member)}";
        string field = $"private {member.Shape.Code} {member.FieldName}{initial};";
        return member.Form switch
        {
            Form.Settable => Property("get; set;"),
            Form.InitOnly or Form.Positional => Property("get; init;"),
            Form.PrivateSetter => Property("get; private set;"),
            Form.Parameter or Form.GetOnly => Property("get;"),
            Form.Backed => $"{start} => {member.FieldName}; {field}",
            Form.Hidden => $"{start} => Formulas.{member.Formula}({member.FieldName}); {field}",
            Form.Field => $"{start}{initial};",
            Form.ReadOnlyField => $"public readonly {member.Shape.Code} {member.Name}{initial};",
            _ => $"{start} => Formulas.{member.Formula}({member.Source});",
        };

        string Property(string accessors) => $"{start} {{ {accessors} }}{initial}{(initial == "" ? "" : ";")}";
    }

    private static string Initial(Member member) => member.Initial is not { } sample ? "" : member.Shape switch
    {
        Leaf { Code: "int" or "bool" } => sample,
        Leaf { Code: "string" } => Quote(sample),
        Leaf { Scalar.Code: var code } => $"({code})Scalars.Create(\"{code}\", {Quote(sample)})",
        Generic generic when sample == "" => $"{Builder(generic)}([])",
        Generic generic => $"{Builder(generic)}([{(generic.Element.Code == "int" ? sample : Quote(sample))}])",
        _ => "new()",
    };

    private static string Attribute(Annotation annotation)
    {
        string? argument = annotation.Code ?? annotation.Argument switch
        {
            string text => Quote(text),
            Enum value =>
                string.Join(" | ", value.ToString().Split(", ").Select(name => $"{value.GetType().Name}.{name}")),
            var other => other?.ToString(),
        };
        return $"[{annotation.Type.Name[..^"Attribute".Length]}{(argument is null ? "" : $"({argument})")}]";
    }
}
