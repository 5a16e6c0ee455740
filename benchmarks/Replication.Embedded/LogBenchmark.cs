using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Embedded.Federated;
using Replication.Faster;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Embedded;

/// <summary>Compares the record log with a plain file that gets the same bytes and the same flushes.</summary>
internal static class LogBenchmark
{
    private const int Passes = 7;

    public static void Run(TimeSpan pass)
    {
        Console.WriteLine("| Record bytes | Bytes per flush | Log, MB/s | Plain file, MB/s | Share | Quartiles |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach ((int record, int flush) in ((int, int)[])
            [(256, 4 << 10), (256, 64 << 10), (256, 1 << 20), (16 << 10, 1 << 20), (16 << 10, 8 << 20)])
        {
            byte[] bytes = new byte[flush];
            Random.Shared.NextBytes(bytes);
            Func<IFileSystem, double>[] writers =
                [files => WriteLog(files, bytes, record, pass), files => WriteFile(files, bytes, pass)];
            List<double>[] rates = [[], []];

            // Pass 0 warms up.
            for (int number = 0; number <= Passes; number++)
            {
                foreach (int i in (int[])[number % 2, 1 - (number % 2)])
                {
                    using TemporaryDirectory directory = new("replication-log");
                    rates[i].Add(writers[i](new PhysicalFileSystem(directory.Path)));
                }
            }

            List<double> log = rates[0][1..], file = rates[1][1..];
            List<double> shares = [.. log.Zip(file, (a, b) => 100 * a / b)];
            Console.WriteLine($"| {record:N0} | {flush:N0} | {log.Quantile(0.5):N0} | {file.Quantile(0.5):N0} "
                + $"| {shares.Quantile(0.5):N0}% | {shares.Quantile(0.25):N0}% to {shares.Quantile(0.75):N0}% |");
        }
    }

    private static double WriteLog(IFileSystem files, byte[] bytes, int recordBytes, TimeSpan duration)
    {
        using IRecordLog log = new FasterRecordLogFactory().Open(
            files, new RecordLogOptions { Directory = "log" }, new NoRecords(), out _);
        return Measure(bytes.Length, duration, _ =>
        {
            for (int at = 0; at < bytes.Length; at += recordBytes)
            {
                log.Append([], bytes.AsSpan(at, recordBytes));
            }

            log.Flush();
        });
    }

    private static double WriteFile(IFileSystem files, byte[] bytes, TimeSpan duration)
    {
        using IFile file = files.Open("plain", FileOpenMode.New);
        return Measure(bytes.Length, duration, offset =>
        {
            file.Write(offset, bytes);
            file.Sync();
        });
    }

    /// <summary>Returns the megabytes of payload per second.</summary>
    private static double Measure(int flushBytes, TimeSpan duration, Action<long> writeAndFlush)
    {
        long start = Stopwatch.GetTimestamp();
        long written = 0;
        for (; Stopwatch.GetElapsedTime(start) < duration; written += flushBytes)
        {
            writeAndFlush(written);
        }

        return written / 1e6 / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    private sealed class NoRecords : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload) =>
            throw new InvalidOperationException("A new log has a record.");
    }
}
