using Replication.Cli.Output;
using Replication.Grpc.Surveys;

namespace Replication.Cli.Commands;

/// <summary>Says on standard error which nodes and addresses a slow command may be waiting for.</summary>
internal static class WaitNotices
{
    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>Waits for work. Once it is slow, this names the nodes that do not respond or cannot connect.</summary>
    /// <param name="client">Asks the nodes.</param>
    /// <param name="work">The work.</param>
    /// <param name="explain">Gives further sentences. It may end the wait by throwing.</param>
    public static Task WatchAsync(
        this ReplicationClient client, Task work, Func<Survey, IEnumerable<string>>? explain = null) =>
        WatchAsync(work, async () =>
        {
            Survey survey = await client.CreateSurvey().RunAsync(FirstDelay, CancellationToken.None);
            return [.. explain?.Invoke(survey) ?? [], .. Outages(survey)];
        });

    /// <summary>Waits for work, and prints each sentence of a description once.</summary>
    public static async Task WatchAsync(Task work, Func<Task<string[]>> describe)
    {
        HashSet<string> shown = [];
        for (TimeSpan pause = FirstDelay; !await work.EndsWithinAsync(pause); pause = Interval)
        {
            Task<string[]> described = describe();

            // Endpoints of several clusters make a survey fail, but need not stop the work.
            if (await Task.WhenAny(work, described) != work
                && described.Exception?.InnerException is not (ArgumentException or GroupNotFoundException))
            {
                foreach (string line in (await described).Where(shown.Add))
                {
                    Terminal.WriteNotice(line);
                }
            }
        }

        await work;
    }

    /// <summary>Waits for work that moves data, and names such nodes only while its progress stays the same.</summary>
    /// <param name="client">Asks the nodes.</param>
    /// <param name="work">The work.</param>
    /// <param name="progress">Reads its progress; null if it reports none.</param>
    public static async Task<T> WatchTransferAsync<T>(
        this ReplicationClient client, Task<T> work, Func<long>? progress = null)
    {
        await client.WatchTransferAsync((Task)work, progress);
        return await work;
    }

    /// <inheritdoc cref="WatchTransferAsync{T}"/>
    public static Task WatchTransferAsync(this ReplicationClient client, Task work, Func<long>? progress)
    {
        long? last = progress?.Invoke();
        return WatchAsync(work, async () =>
        {
            long? before = last;
            last = progress?.Invoke();
            return last != before ? [] : [.. Outages(await client.CreateSurvey().RunAsync(FirstDelay, default))];
        });
    }

    /// <summary>Shows progress, and the notices of a slow command.</summary>
    public static Task WaitAsync(
        this ReplicationClient client, string description, Task work,
        Func<Survey, IEnumerable<string>>? explain = null) =>
        Terminal.WithProgressAsync(description, client.WatchAsync(work, explain));

    /// <inheritdoc cref="WaitAsync"/>
    public static async Task<T> WaitAsync<T>(
        this ReplicationClient client, string description, Task<T> work,
        Func<Survey, IEnumerable<string>>? explain = null)
    {
        await client.WaitAsync(description, (Task)work, explain);
        return await work;
    }

    private static IEnumerable<string> Outages(Survey survey)
    {
        foreach (SurveyedNode node in survey.Nodes.Where(node => !survey.IsGivenUp(node.Id)))
        {
            var peer = survey.Nodes.SelectMany(other => other.Report?.Members ?? [], (other, view) => (other.Id, view))
                .FirstOrDefault(each => each.view.NodeId == node.Id && each.view.ConnectionError.Length > 0);
            if (node is { State: NodeState.Unreachable, WasAsked: true, GatewayUptimeMs: null })
            {
                string name = node.Id == 0 ? node.Address : $"node {node.Id} at {node.Address}";
                yield return $"Still waiting, and {name} is unavailable. {node.Error}";
            }
            else if (peer.view is not null)
            {
                yield return $"Still waiting. Node {peer.Id} cannot connect to node {node.Id} at "
                    + $"{peer.view.PeerAddress}: {peer.view.ConnectionError.TrimEnd('.')}.";
            }
        }
    }
}
