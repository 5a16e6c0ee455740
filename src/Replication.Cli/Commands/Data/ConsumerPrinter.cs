using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>Runs a named consumer that commits a record only after standard output has taken it.</summary>
internal sealed class ConsumerPrinter(int? limit)
{
    /// <summary>Runs a consumer whose handler passes the line of each record to <paramref name="print"/>.</summary>
    public delegate Task Run(LogConsumerOptions options, Func<string, ValueTask> print, CancellationToken stop);

    public async Task RunAsync(Run run, string name, LogStart start, bool follow, CancellationToken closed)
    {
        using StopSignals signals = new();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(closed, signals.Requested);
        Notices notices = new();
        LogConsumerOptions options = new() { Start = start, StopAtEnd = !follow, MaxRetries = 0, Logger = notices };
        using SemaphoreSlim turn = new(1);
        long printed = 0;
        IOException? failure = null;
        try
        {
            await run(options, PrintAsync, stop.Token);
        }
        catch (ReplicationException e) when (e.InnerException is OperationCanceledException)
        {
            // Another thread's stop had not reached the consumer when the handler gave up.
        }

        if (failure is not null)
        {
            throw new NodeException(
                ExitCode.Unexpected, $"{failure.Message} The consumer will deliver that record again.", failure);
        }

        if (notices.IsClaimLost)
        {
            throw new NodeException(
                ExitCode.Lost, $"The position of consumer '{name}' was not confirmed. Records may be repeated.");
        }

        // Partitions deliver concurrently.
        async ValueTask PrintAsync(string line)
        {
            await turn.WaitAsync(stop.Token);
            try
            {
                if (printed == limit || !ConfirmedOutput.TryWriteLine(line, stop.Token))
                {
                    await stop.CancelAsync();
                    throw new OperationCanceledException(stop.Token);
                }

                if (++printed == limit)
                {
                    await stop.CancelAsync();
                }
            }
            catch (IOException e)
            {
                // All partitions share the output, so none can continue.
                failure = e;
                await stop.CancelAsync();
                throw new OperationCanceledException(stop.Token);
            }
            finally
            {
                turn.Release();
            }
        }
    }

    /// <summary>Tells on standard error why the consumer waits or may repeat records.</summary>
    private sealed class Notices : ILogger
    {
        private const int ActiveEvent = 3740;
        private const int ClaimLostEvent = 3742;

        private readonly ConcurrentDictionary<string, bool> _isLost = [];

        public bool IsClaimLost => _isLost.Values.Contains(true);

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (eventId.Id is ActiveEvent or ClaimLostEvent && state is IEnumerable<KeyValuePair<string, object?>> all)
            {
                _isLost[$"{all.First(fact => fact.Key == "GroupName").Value}"] = eventId.Id == ClaimLostEvent;
            }

            if (eventId.Id != ActiveEvent)
            {
                string cause = exception is null ? "" : $" {exception.Message}";
                Console.Error.WriteLine(DataText.Printable(formatter(state, exception) + cause));
            }
        }
    }
}
