using System.Text.Json;

namespace Replication.Benchmarks;

/// <summary>Compares the bytes allocated per operation with expected-allocations.json.</summary>
public static class AllocationReport
{
    private const int Operations = 20_000;

    /// <summary>
    /// A collection drops the rest of the thread's buffer, which counts as allocated: up to a byte per operation that
    /// differs between runs. The smallest object takes 24.
    /// </summary>
    private const int Tolerance = 4;

    /// <summary>Until every ring of the core has grown to its final size.</summary>
    private const int OperationsBefore = 60_000;

    private static readonly Dictionary<string, Func<Action>> Measured = new(StringComparer.Ordinal)
    {
        ["MessagePack: write a put"] = () =>
        {
            MessagePackPut put = new();
            return () => put.Write();
        },
        ["MessagePack: read a put"] = () =>
        {
            MessagePackPut put = new();
            return () => put.Read();
        },
        ["Raft: propose and commit on three nodes"] = () =>
        {
            RaftRound round = new();
            return () => round.ProposeAndCommit();
        },
        ["Key-value: put, replicate and apply on three nodes"] = () => new PutRound().Run,
    };

    /// <summary>Measures every operation and prints a table.</summary>
    /// <param name="output">Receives the table.</param>
    /// <returns>Whether all operations are within their budgets.</returns>
    public static bool Write(TextWriter output)
    {
        ArgumentNullException.ThrowIfNull(output);
        using JsonDocument budgets =
            JsonDocument.Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "expected-allocations.json")));
        output.WriteLine("| Operation | Bytes | Budget |");
        output.WriteLine("| --- | --- | --- |");
        bool isWithinBudgets = true;
        foreach ((string name, Func<Action> create) in Measured)
        {
            long budget = budgets.RootElement.GetProperty(name).GetInt64();
            long bytes = BytesPerOperation(create());
            output.WriteLine($"| {name} | {bytes} | {budget} |");
            isWithinBudgets &= bytes <= budget + Tolerance;
        }

        return isWithinBudgets;
    }

    /// <summary>Measures an operation after a warm-up.</summary>
    /// <param name="operation">The operation, which must run on the calling thread.</param>
    /// <returns>The mean, rounded to whole bytes.</returns>
    public static long BytesPerOperation(Action operation)
    {
        ArgumentNullException.ThrowIfNull(operation);
        for (int i = 0; i < OperationsBefore; i++)
        {
            operation();
        }

        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int i = 0; i < Operations; i++)
        {
            operation();
        }

        return (long)Math.Round((GC.GetAllocatedBytesForCurrentThread() - before) / (double)Operations);
    }
}
