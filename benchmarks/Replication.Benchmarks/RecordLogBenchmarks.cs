using BenchmarkDotNet.Attributes;
using Replication.Faster;
using Replication.Hosting;

namespace Replication.Benchmarks;

/// <summary>Records of 256 bytes and their flush, on the disk of the temporary directory.</summary>
[MemoryDiagnoser]
public class RecordLogBenchmarks
{
    private const long KeptBytes = 64 << 20;
    private readonly byte[] _record = new byte[256];
    private DirectoryInfo _directory = null!;
    private IRecordLog _log = null!;

    [Params("Segments", "FASTER")]
    public string Log { get; set; } = "";

    [Params(1, 256)]
    public int Records { get; set; }

    [GlobalSetup]
    public void Open()
    {
        _directory = Directory.CreateTempSubdirectory("replication-log-");
        IRecordLogFactory factory = Log == "FASTER" ? new FasterRecordLogFactory() : new SegmentRecordLogFactory();
        RecordLogOptions options = new() { Directory = "log", GrowthBytes = 512 << 10, DirectWrites = true };
        _log = factory.Open(new PhysicalFileSystem(_directory.FullName), options, new NoRecords(), out _);
    }

    [GlobalCleanup]
    public void Close()
    {
        _log.Dispose();
        _directory.Delete(recursive: true);
    }

    [Benchmark]
    public void AppendAndFlush()
    {
        long last = 0;
        for (int i = 0; i < Records; i++)
        {
            last = _log.Append([], _record);
        }

        _log.Flush();
        if (last - _log.BeginAddress > KeptBytes)
        {
            _log.TruncatePrefix(last);
        }
    }

    private sealed class NoRecords : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload) =>
            throw new InvalidOperationException("A new log has a record.");
    }
}
