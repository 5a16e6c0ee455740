using System.Reflection;
using System.Text.RegularExpressions;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

namespace Replication.Mutation;

/// <summary>A fact or one row of a theory, called in this process.</summary>
internal sealed record TestCase(MethodInfo Method, object?[] Arguments)
{
    public string Name => $"{NameOf(Method)}({string.Join(", ", Arguments)})";

    /// <summary>Finds synchronous tests. Asynchronous ones use threads and timeouts, so load could fail them.</summary>
    public static IEnumerable<TestCase> Find(Assembly assembly, string[] patterns) =>
        from type in assembly.GetExportedTypes()
        from method in type.GetMethods()
        where method.ReturnType == typeof(void) && method.GetCustomAttribute<FactAttribute>() is { Skip: null }
        where patterns.Any(pattern => Regex.IsMatch(NameOf(method), pattern))
        from row in method.GetCustomAttributes<DataAttribute>().SelectMany(data => RowsOf(data, method))
            .DefaultIfEmpty([])
        select new TestCase(method, row);

    /// <summary>Runs the test with one mutant, and returns its failure, if any.</summary>
    public Exception? Run(int mutant, long maxSteps)
    {
        (MutantSwitch.Active, MutantSwitch.StepsLeft) = (mutant, maxSteps);
        try
        {
            object? instance = Activator.CreateInstance(Method.ReflectedType!);
            using IDisposable? cleanup = instance as IDisposable;
            Method.Invoke(instance, Arguments);
            return null;
        }
        catch (Exception failure)
        {
            return failure;
        }
    }

    private static IEnumerable<object?[]> RowsOf(DataAttribute data, MethodInfo method)
    {
        // xUnit's own discovery sets this, and without it there are no rows.
        if (data is ITypeAwareDataAttribute member)
        {
            member.MemberType ??= method.ReflectedType;
        }

        return data.GetData(method, new DisposalTracker()).AsTask().Result.Select(row => row.GetData());
    }

    private static string NameOf(MethodInfo method) => $"{method.ReflectedType}.{method.Name}";
}
