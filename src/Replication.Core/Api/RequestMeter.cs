using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>Gives each call on a group one measurement and one span. Thread-safe.</summary>
/// <param name="duration">The histogram; null turns both off.</param>
/// <param name="group">The group's name.</param>
/// <param name="node">The node that serves the calls; none for a federation.</param>
internal sealed class RequestMeter(Histogram<double>? duration, string group, NodeId node)
{
    public static RequestMeter None { get; } = new(null, "", NodeId.None);

    /// <summary>Gets what names the outcome of a call that threw.</summary>
    public Func<Exception, string> Classify { get; init; } = RequestTags.Of;

    public bool IsEnabled => duration is not null && (duration.Enabled || Tracing.IsOn);

    /// <summary>Makes a call. What it throws before it returns is thrown here too, so that listening changes no
    /// behavior.</summary>
    /// <param name="operation">The value of the operation tag.</param>
    /// <param name="level">The value of the level tag.</param>
    /// <param name="state">The call's arguments, which spares a closure.</param>
    /// <param name="call">The call.</param>
    /// <param name="outcomeOf">Names the outcome of a result; null if every result is a success.</param>
    public ValueTask<T> Run<TState, T>(
        string operation, string level, TState state, Func<TState, ValueTask<T>> call,
        Func<T, string>? outcomeOf = null)
    {
        if (!IsEnabled)
        {
            return call(state);
        }

        Activity? caller = Activity.Current;
        Request request = new(operation, level, StartSpan(operation, level), Stopwatch.GetTimestamp());
        try
        {
            ValueTask<T> pending = call(state);
            return pending.IsCompletedSuccessfully
                ? new(End(request, pending.Result, outcomeOf))
                : AwaitAsync(request, pending, outcomeOf);
        }
        catch (Exception e)
        {
            End(request, Classify(e));
            throw;
        }
        finally
        {
            // This method is not async, so its caller would otherwise keep the span as its own.
            if (request.Span is not null)
            {
                Activity.Current = caller is { IsStopped: true } ? null : caller;
            }
        }
    }

    /// <summary>Gets the start time for <see cref="Record"/>; 0 if nobody listens.</summary>
    public long Timestamp() => duration is { Enabled: true } ? Stopwatch.GetTimestamp() : 0;

    /// <summary>Records calls that were served together.</summary>
    public void Record(long startedAt, string operation, string level, string outcome, int count)
    {
        if (startedAt == 0 || duration is not { Enabled: true })
        {
            return;
        }

        double seconds = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
        ReadOnlySpan<KeyValuePair<string, object?>> tags =
        [
            new(MetricNames.GroupName, group), new(MetricNames.Operation, operation), new(MetricNames.Level, level),
            new(MetricNames.Outcome, outcome),
        ];
        for (int i = 0; i < count; i++)
        {
            duration.Record(seconds, tags);
        }
    }

    private Activity? StartSpan(string operation, string level)
    {
        Activity? span = Tracing.Start(operation, ActivityKind.Internal);
        if (span is { IsAllDataRequested: true })
        {
            span.DisplayName = $"{operation} {group}";
            span.SetTag(MetricNames.GroupName, group).SetTag(MetricNames.Operation, operation)
                .SetTag(MetricNames.Level, level).SetTag(MetricNames.NodeId, node.IsNone ? null : node.Value);
        }

        return span;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<T> AwaitAsync<T>(Request request, ValueTask<T> pending, Func<T, string>? outcomeOf)
    {
        T result;
        try
        {
            result = await pending.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            End(request, Classify(e));
            throw;
        }

        return End(request, result, outcomeOf);
    }

    private T End<T>(in Request request, T result, Func<T, string>? outcomeOf)
    {
        End(request, outcomeOf?.Invoke(result) ?? RequestTags.Ok);
        return result;
    }

    private void End(in Request request, string outcome)
    {
        Record(request.StartedAt, request.Operation, request.Level, outcome, count: 1);
        if (request.Span is { } span)
        {
            if (outcome is not (RequestTags.Ok or RequestTags.ConditionFailed))
            {
                span.Fail(outcome);
            }

            span.SetTag(MetricNames.Outcome, outcome).Stop();
        }
    }

    private readonly record struct Request(string Operation, string Level, Activity? Span, long StartedAt);
}
