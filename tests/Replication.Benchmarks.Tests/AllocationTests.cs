namespace Replication.Benchmarks.Tests;

/// <summary>Tests the measurement. The budgets are checked by the benchmark itself.</summary>
public sealed class AllocationTests
{
    [Fact]
    public void The_report_measures_every_operation_and_the_codec_allocates_nothing()
    {
        using StringWriter output = new();

        _ = AllocationReport.Write(output);

        // The smallest object takes 24 bytes, so one digit is measurement noise.
        Assert.Matches(@"write a put \| \d \|", output.ToString());
        Assert.Matches(@"read a put \| \d \|", output.ToString());
        Assert.Matches(@"apply on three nodes \| \d+ \|", output.ToString());
    }

    [Fact]
    public void An_allocation_would_be_seen()
    {
        object? kept = null;

        long measured = AllocationReport.BytesPerOperation(() => kept = new byte[100]);

        Assert.NotNull(kept);
        Assert.InRange(measured, 124, 132);
    }
}
