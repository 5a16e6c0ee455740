using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Sources;

/// <summary>The product uses its dependencies through their public API only.</summary>
public sealed partial class ReflectionTests
{
    // These check and read back an application's own types, and fill its collections through their public methods.
    private static readonly string[] Serializers =
    [
        "src/Replication.Core/Values/MessagePackKeys.cs", "src/Replication.Core/Values/PrivateState.cs",
        "src/Replication.Core/Values/Sequences.cs",
    ];

    private static readonly Dictionary<string, string> Sources = Repository.CSharpFiles
        .Where(path => path.StartsWith("src/", StringComparison.Ordinal))
        .ToDictionary(path => path, Repository.Read, StringComparer.Ordinal);

    private static readonly HashSet<string> OwnTypes =
    [
        .. Sources.Values.SelectMany(text => TypeDeclaration().Matches(text)).Select(match => match.Groups[1].Value),
    ];

    [Fact]
    public void No_code_reflects_into_a_dependency()
    {
        Assert.NotEmpty(Sources);
        Repository.AssertNone(
            Sources.ExceptBy(Serializers, file => file.Key)
                .SelectMany(file => Violations(file.Value).Select(use => $"{file.Key}: {use}")),
            "Use the dependency's public API. Reflection may only list public members of typeof(a type in src).");
    }

    [Theory]
    [InlineData("typeof(FasterLog).GetField(name)", true)]
    [InlineData("typeof(FasterLog)\n    .GetProperties()", true)]
    [InlineData("log.GetType().GetProperty(name)", true)]
    [InlineData("type.GetMethod(name)", true)]
    [InlineData("BindingFlags.Instance | BindingFlags.NonPublic", true)]
    [InlineData("[UnsafeAccessor(UnsafeAccessorKind.Field)]", true)]
    [InlineData("Delegate.CreateDelegate(type, target, name)", true)]
    [InlineData("Type.GetType(name)", true)]
    [InlineData("typeof(KeyValueStoreOptions).GetProperties()", false)]
    [InlineData("document.RootElement.GetProperty(name)", false)]
    [InlineData("error.GetType().Name", false)]
    public void The_rule_tells_dependencies_from_own_types(string code, bool isViolation) =>
        Assert.Equal(isViolation, Violations(code).Any());

    private static IEnumerable<string> Violations(string code) => AccessBypass().Matches(code)
        .Concat(MemberLookup().Matches(code).Where(match => !OwnTypes.Contains(match.Groups["type"].Value)))
        .Select(match => match.Value);

    [GeneratedRegex(@"(?:internal|public|private) (?:\w+ )*(?:class|struct|record|interface|enum) (\w+)")]
    private static partial Regex TypeDeclaration();

    [GeneratedRegex(
        @"\bNonPublic\b|UnsafeAccessor|IgnoresAccessChecksTo|\.CreateDelegate\b|\.InvokeMember\(|\bType\.GetType\("
        + @"|\.GetRuntime(Field|Method|Propert)|\.(Get)?Declared(Field|Method|Propert|Member|Constructor)")]
    private static partial Regex AccessBypass();

    // JSON documents have a GetProperty too, so that name counts only directly after a type.
    [GeneratedRegex(
        @"(typeof\((?<type>[^()]+)\)|GetType\(\))\s*\.Get(Field|Method|Propert|Member|Constructor|Event|NestedType)"
        + @"|\.Get(Fields?|Methods?|Properties|Constructors?|NestedTypes?)\(")]
    private static partial Regex MemberLookup();
}
