using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using static Microsoft.CodeAnalysis.CSharp.SyntaxKind;

namespace Replication.Mutation;

/// <summary>Rewrites a source file so that it holds all its mutants behind <see cref="MutantSwitch"/>.</summary>
internal sealed class Instrumenter(SemanticModel model, List<string> mutants) : CSharpSyntaxRewriter
{
    private const string Switch = "global::Replication.Mutation.MutantSwitch";

    /// <summary>Overwrites files of a project, and describes the mutants in the order of their numbers.</summary>
    public static List<string> Rewrite(string project, string filePattern)
    {
        SyntaxTree[] trees =
        [
            .. Directory.GetFiles(project, "*.cs", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
                .Select(path => CSharpSyntaxTree.ParseText(File.ReadAllText(path), path: path)),
        ];
        const string Usings = "global using System; global using System.Collections.Generic; global using System.Linq;";
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Mutated",
            [.. trees, CSharpSyntaxTree.ParseText(Usings)],
            ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
                .Select(path => MetadataReference.CreateFromFile(path)));
        List<string> all = [];
        foreach (SyntaxTree tree in trees.Where(tree => Regex.IsMatch(tree.FilePath, filePattern)))
        {
            SyntaxNode root = new Instrumenter(compilation.GetSemanticModel(tree), all).Visit(tree.GetRoot())!;
            File.WriteAllText(tree.FilePath, $"#pragma warning disable\n{root.ToFullString()}");
        }

        return all;
    }

    public override SyntaxNode? Visit(SyntaxNode? node)
    {
        SyntaxNode? visited = base.Visit(node);
        if (node is not ExpressionSyntax original || !(node is BinaryExpressionSyntax || IsCondition(original))
            || model.GetConstantValue(node).HasValue)
        {
            return visited;
        }

        string code = node is BinaryExpressionSyntax binary
            ? MutateOperator(binary, (BinaryExpressionSyntax)visited!)
            : $"{visited}";
        return SyntaxFactory.ParseExpression(IsCondition(original) ? Force(original, code) : code).WithTriviaFrom(node);
    }

    // Only the smallest parts count: forcing them covers what forcing their combinations would.
    private static bool IsCondition(ExpressionSyntax node) => node.Kind() switch
    {
        LogicalAndExpression or LogicalOrExpression or LogicalNotExpression or ParenthesizedExpression => false,
        EqualsExpression or NotEqualsExpression or LessThanExpression or LessThanOrEqualExpression
            or GreaterThanExpression or GreaterThanOrEqualExpression => true,
        IsPatternExpression => node is not IsPatternExpressionSyntax { Pattern: VarPatternSyntax },
        _ => node.Parent is ConditionalExpressionSyntax choice
            ? choice.Condition == node
            : node.Parent!.Kind() is LogicalAndExpression or LogicalOrExpression or LogicalNotExpression
                or IfStatement or WhileStatement or WhenClause,
    };

    // A pattern that declares a variable can only be made to fail.
    private string Force(ExpressionSyntax node, string code)
    {
        if (node is IsPatternExpressionSyntax { Pattern: var pattern }
            && pattern.DescendantNodes().OfType<SingleVariableDesignationSyntax>().Any())
        {
            return pattern is UnaryPatternSyntax
                ? $"(({code}) || {IsOn(node, "true")})"
                : $"(({code}) && !{IsOn(node, "false")})";
        }

        return $"(({code}) ? !{IsOn(node, "false")} : {IsOn(node, "true")})";
    }

    private string MutateOperator(BinaryExpressionSyntax node, BinaryExpressionSyntax visited)
    {
        (string? other, int tie) = node.OperatorToken.Text switch
        {
            "<" => ("<=", -1),
            "<=" => ("<", 1),
            ">" => (">=", 1),
            ">=" => (">", -1),
            "+" => ("-", 0),
            "-" => ("+", 0),
            "*" => ("/", 0),
            "/" => ("*", 0),
            _ => (null, 0),
        };
        if (other is null
            || model.GetTypeInfo(node.Left).ConvertedType is not { IsValueType: true, Name: not "Nullable" } type)
        {
            return $"{visited}";
        }

        if (tie != 0)
        {
            return $"{Switch}.Compare<{type}>({visited.Left}, {visited.Right}, {Add(node, other)}, {tie}) "
                + $"{node.OperatorToken} 0";
        }

        // The operands appear twice, so they must declare nothing.
        return node.DescendantNodes().OfType<SingleVariableDesignationSyntax>().Any()
            ? $"{visited}"
            : $"({IsOn(node, other)} ? {node.Left} {other} {node.Right} : {visited})";
    }

    private string IsOn(SyntaxNode node, string change) => $"{Switch}.IsOn({Add(node, change)})";

    private int Add(SyntaxNode node, string change)
    {
        FileLinePositionSpan at = node.GetLocation().GetLineSpan();
        string place = $"{Path.GetFileName(at.Path)}:{at.Span.Start.Line + 1}:{at.Span.Start.Character + 1}";
        mutants.Add($"{place} {Regex.Replace($"{node}", @"\s+", " ")} -> {change}");
        return mutants.Count - 1;
    }
}
