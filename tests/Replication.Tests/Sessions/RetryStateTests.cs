using Replication.Errors;

namespace Replication.Tests.Sessions;

public sealed class RetryStateTests
{
    [Theory]
    [InlineData("Read", "Unknown Transient Permanent", 0, "Retry Retry Reject")]
    [InlineData("Read", "Unknown", 100, "Reject")]
    [InlineData("Write", "Transient Unknown", 0, "Retry Indeterminate")]
    [InlineData("Write", "Transient", 95, "Reject")]
    [InlineData("RepeatableWrite", "StampRefused Unknown StampRefused", 0, "Restamp Retry Indeterminate")]
    [InlineData("RepeatableWrite", "Unknown Transient Permanent", 95, "Retry Retry Indeterminate")]
    [InlineData("RepeatableWrite", "Unknown", 100, "Indeterminate")]
    public void Each_failure_leads_to_its_step(string kind, string failures, int elapsed, string steps)
    {
        RetryState retry = new(TimeSpan.FromSeconds(100));

        IEnumerable<RetryStep> taken = failures.Split(' ').Select(failure => retry.After(
            Enum.Parse<CallKind>(kind), Enum.Parse<AttemptFailure>(failure), TimeSpan.FromSeconds(elapsed)));

        Assert.Equal(steps, string.Join(' ', taken));
    }
}
