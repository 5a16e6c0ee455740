using Microsoft.Extensions.Logging;

namespace Replication.Etcd;

/// <summary>The log messages of the etcd port.</summary>
internal static partial class EtcdEvents
{
    [LoggerMessage(3770, LogLevel.Information, "Serving store '{Store}' to etcd clients at {Address}.")]
    public static partial void EtcdListening(this ILogger logger, string store, Uri address);

    [LoggerMessage(3771, LogLevel.Warning, "Store '{Store}' is not in etcd mode yet, so etcd calls fail: {Reason}")]
    public static partial void EtcdModePending(this ILogger logger, string store, string reason);

    [LoggerMessage(3772, LogLevel.Error, "{Operation} failed unexpectedly.")]
    public static partial void EtcdOperationFailed(this ILogger logger, string operation, Exception error);

    [LoggerMessage(3773, LogLevel.Error, "The previous etcd passwords stay in use. {Reason}")]
    public static partial void EtcdPasswordsInvalid(this ILogger logger, string reason);

    [LoggerMessage(8720, LogLevel.Warning, "An etcd watch was canceled as compacted. Its events of revision {Revision} "
        + "need {Bytes} bytes of memory, and the node has {LimitBytes} for calls. Raise the memory limit.")]
    public static partial void EtcdEventsTooLarge(this ILogger logger, long revision, long bytes, long limitBytes);
}
