using Replication.Grpc.Budgeting;

namespace Replication.Grpc.Tests.Budgeting;

public sealed class StallMeterTests
{
    [Theory]
    [InlineData(100, true, true)]
    [InlineData(100, false, false)]
    [InlineData(5, true, false)]
    public void Only_a_long_message_that_keeps_others_waiting_is_overdue(int checks, bool othersWait, bool isOverdue)
    {
        const int Step = 64 << 10;
        StallMeter meter = default;

        for (int i = 0; i < 2 * StallMeter.MaxBlockingChecks; i++)
        {
            Assert.Equal(0, meter.Check(i * Step, (checks - (i % checks)) * Step, othersWait));
        }

        Assert.Equal(isOverdue, meter.IsOverdue);
    }
}
