namespace Replication.AspNetCore.Tests;

internal static class Waiting
{
    public static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
    public static readonly TimeSpan Hour = TimeSpan.FromHours(1);
}
