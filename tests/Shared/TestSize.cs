namespace Replication;

/// <summary>How often a costly test repeats. <c>.ci/run full</c> sets <c>TEST_SIZE=Full</c>.</summary>
internal static class TestSize
{
    public static bool IsFull { get; } = Environment.GetEnvironmentVariable("TEST_SIZE") == "Full";

    public static T Of<T>(T small, T full) => IsFull ? full : small;
}
