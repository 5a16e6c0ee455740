using System.Globalization;

namespace Replication.Kv.Shell;

/// <summary>Formats log time for messages, in ISO 8601.</summary>
internal static class LogTimeText
{
    public static string ToUtcText(this HybridTimestamp time) => DateTimeOffset
        .FromUnixTimeMilliseconds(Math.Max(0, time.UnixMilliseconds))
        .ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);
}
