using BenchmarkDotNet.Running;
using Replication.Benchmarks;

if (args is ["allocations"])
{
    return AllocationReport.Write(Console.Out) ? 0 : 1;
}

BenchmarkSwitcher.FromAssembly(typeof(MessagePackBenchmarks).Assembly).Run(args);
return 0;
