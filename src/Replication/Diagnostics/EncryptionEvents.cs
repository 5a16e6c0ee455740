using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about the protection of data at rest, 3820 to 3849.</summary>
internal static partial class EncryptionEvents
{
    [LoggerMessage(3820, LogLevel.Information, "New data is encrypted. Older files are rewritten in the background.")]
    public static partial void SweepStarted(this ILogger logger);

    [LoggerMessage(3821, LogLevel.Information, "No plain text remains in this node's files.")]
    public static partial void SweepFinished(this ILogger logger);

    [LoggerMessage(3822, LogLevel.Information,
        "This node now uses master key {KeyId}. Other nodes and backups may still need key {OldKeyId}.")]
    public static partial void MasterKeyRotated(this ILogger logger, string keyId, string oldKeyId);

    [LoggerMessage(3823, LogLevel.Warning, "{Problem} The node keeps running, and tries again.")]
    public static partial void EncryptionProblem(this ILogger logger, string problem);

    [LoggerMessage(3824, LogLevel.Warning, "{Exposure}")]
    public static partial void DirectoryExposed(this ILogger logger, string exposure);
}
