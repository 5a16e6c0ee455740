namespace Replication.ProcessTests.Support;

/// <summary>Tests that mostly wait for time-outs and pauses: they run beside the others.</summary>
internal static class MostlyWaiting
{
    public const string Name = "mostly waiting";
}
