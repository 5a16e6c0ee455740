using Microsoft.Extensions.Logging;
using Replication.Cli.Output;
using Replication.Errors;
using Replication.Log;

namespace Replication.Cli.Commands;

/// <summary>Runs a named consumer that commits a record only after standard output has taken it.</summary>
internal sealed class ConsumerPrinter(Func<LogRecord, string> format, int? limit)
{
    public async Task RunAsync(IReplicatedLog log, string name, LogStart start, bool follow, CancellationToken closed)
    {
        using StopSignals signals = new();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(closed, signals.Requested);
        Notices notices = new();
        LogConsumerOptions options = new() { Start = start, StopAtEnd = !follow, MaxRetries = 0, Logger = notices };
        long printed = 0;
        try
        {
            await log.CreateConsumer(name, options).RunAsync(PrintAsync, stop.Token);
        }
        catch (ReplicationException e) when (e.InnerException is OperationCanceledException)
        {
            // Another thread's stop had not reached the consumer when the handler gave up.
        }
        catch (ReplicationException e) when (e.InnerException is IOException failure)
        {
            throw new NodeException(
                ExitCode.Unexpected, $"{failure.Message} The consumer will deliver that record again.", e);
        }

        if (notices.IsClaimLost)
        {
            throw new NodeException(
                ExitCode.Lost, $"The position of consumer '{name}' was not confirmed. Records may be repeated.");
        }

        async ValueTask PrintAsync(LogRecord record, CancellationToken _)
        {
            if (!ConfirmedOutput.TryWriteLine(format(record), stop.Token))
            {
                await stop.CancelAsync();
                throw new OperationCanceledException(stop.Token);
            }

            if (++printed == limit)
            {
                await stop.CancelAsync();
            }
        }
    }

    /// <summary>Tells on standard error why the consumer waits or may repeat records.</summary>
    private sealed class Notices : ILogger
    {
        private const int ActiveEvent = 3740;
        private const int ClaimLostEvent = 3742;

        public bool IsClaimLost { get; private set; }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id == ActiveEvent)
            {
                IsClaimLost = false;
                return;
            }

            IsClaimLost |= eventId.Id == ClaimLostEvent;
            Console.Error.WriteLine(DataText.Printable(formatter(state, exception)));
        }
    }
}
