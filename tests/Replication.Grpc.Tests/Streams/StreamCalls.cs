using System.Text;

namespace Replication.Grpc.Tests.Streams;

internal static class StreamCalls
{
    public const int Limit = 180_000;
    public static readonly LogAppendResult NoResponse = new() { Outcome = WriteOutcome.Indeterminate };

    public static TaskCompletionSource Signal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static Task<LogAppendResult> SendAsync(this LogProducer producer, string text) =>
        producer.TryAppendAsync(Encoding.UTF8.GetBytes(text)).AsTask();

    public static async Task<string> TextAsync(this IReplicatedLog log) =>
        string.Join(' ', await log.ReadAsync(1).Select(record => record.ReadString()).ToArrayAsync());

    /// <summary>Options with quick commits and retries, and a claim that no busy machine loses.</summary>
    public static LogConsumerOptions Quick(Action<LogConsumerOptions>? configure = null)
    {
        LogConsumerOptions options = new()
        {
            ClaimTimeout = TimeSpan.FromHours(1),
            CommitInterval = TimeSpan.FromMilliseconds(10),
            RetryDelay = TimeSpan.Zero,
            ShutdownGracePeriod = TimeSpan.Zero,
        };
        configure?.Invoke(options);
        return options;
    }
}
