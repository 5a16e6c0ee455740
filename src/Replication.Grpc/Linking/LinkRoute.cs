using System.Runtime.CompilerServices;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Linking;

/// <summary>Sends the link messages for one group to the best of a cluster's endpoints. Thread-safe.</summary>
/// <remarks>The members' own addresses may be unreachable from here, so leader hints are never dialed. A survey asks
/// all endpoints at once instead.</remarks>
internal sealed class LinkRoute(string group, LinkEndpoint[] endpoints, TimeProvider time)
{
    private static readonly TimeSpan SlowCall = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan LeaderWait = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan SurveyInterval = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly LastEvent _surveyed = new(time);
    private Task<Choice>? _survey;
    private volatile LinkEndpoint? _current;
    private volatile LinkEndpoint? _failed;

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(ReadOnlyMemory<byte> message, CancellationToken token)
    {
        for (bool mayRetry = true; ; mayRetry = false)
        {
            LinkEndpoint endpoint = _current ?? await ChooseAsync(token).ConfigureAwait(false);
            int generation = endpoint.Generation;
            using CancellationTokenSource attempt = CancellationTokenSource.CreateLinkedTokenSource(token);
            Task<LinkResponse> call = endpoint.CallAsync(RequestOf(message), attempt.Token);

            // A slow call continues only while its endpoint responds and remains the best.
            Choice choice = new(endpoint, null);
            while (!call.IsCompleted && choice.Endpoint == endpoint && endpoint.Generation == generation)
            {
                await ((Task)call).WaitAsync(SlowCall, time, CancellationToken.None)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!call.IsCompleted
                    && await Task.WhenAny(call, SurveyAsync()).ConfigureAwait(false) is Task<Choice> survey)
                {
                    choice = await survey.ConfigureAwait(false);
                }
            }

            await attempt.CancelAsync().ConfigureAwait(false);
            try
            {
                return Accept(await call.ConfigureAwait(false));
            }
            catch (Exception e) when (e is LinkException or OperationCanceledException)
            {
                token.ThrowIfCancellationRequested();
                Leave(endpoint);
                if (!mayRetry || choice.Endpoint is null)
                {
                    throw e as LinkException ?? endpoint.Unavailable("no response in time");
                }
            }
        }
    }

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ReadOnlyMemory<byte> message, Func<long, bool> admits, [EnumeratorCancellation] CancellationToken token)
    {
        LinkEndpoint endpoint = _current ?? await ChooseAsync(token).ConfigureAwait(false);
        var messages = endpoint.StreamAsync(RequestOf(message), admits, token).GetAsyncEnumerator(token);
        await using var owner = messages.ConfigureAwait(false);
        while (true)
        {
            try
            {
                if (!await messages.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (LinkException)
            {
                Leave(endpoint);
                throw;
            }

            yield return messages.Current;
        }
    }

    /// <inheritdoc cref="ILinkDirectory.ListAsync"/>
    public async Task<NodeListing?> ListAsync(CancellationToken token) =>
        (_current ?? (await SurveyAsync().WaitAsync(token).ConfigureAwait(false)).Endpoint) is { } endpoint
            ? await endpoint.ListAsync(group, token).ConfigureAwait(false)
            : null;

    private static async Task<Choice> AskAsync(LinkEndpoint endpoint, string group)
    {
        try
        {
            return new(endpoint, null, await endpoint.LocateAsync(group).ConfigureAwait(false));
        }
        catch (LinkException e)
        {
            return new(null, e);
        }
    }

    private LinkRequest RequestOf(ReadOnlyMemory<byte> message) =>
        new() { Group = group, Message = ApiConversions.Wrap(message) };

    private ReadOnlyMemory<byte> Accept(LinkResponse response)
    {
        if (!response.IsLeader && endpoints.Length > 1 && !_surveyed.IsWithin(SurveyInterval))
        {
            _ = SurveyAsync();
        }

        return response.Message.Memory;
    }

    private void Leave(LinkEndpoint endpoint)
    {
        _failed = endpoint;
        Interlocked.CompareExchange(ref _current, null, endpoint);
    }

    private async Task<LinkEndpoint> ChooseAsync(CancellationToken token)
    {
        Choice choice = await SurveyAsync().WaitAsync(token).ConfigureAwait(false);
        return choice.Endpoint ?? throw new LinkException(choice.Failure!.Error, choice.Failure.Message);
    }

    // Callers share a running survey. It never fails, and ends when the endpoints time out or are disposed.
    private Task<Choice> SurveyAsync()
    {
        lock (_lock)
        {
            _surveyed.Record();
            return _survey is { IsCompleted: false } ? _survey : _survey = Task.Run(RunSurveyAsync);
        }
    }

    private async Task<Choice> RunSurveyAsync()
    {
        List<Task> pending = [.. endpoints.Select(endpoint => AskAsync(endpoint, group))];
        List<Choice> results = [];
        Task? leaderWait = null;
        while (results.Count < endpoints.Length && results is not [.., { Response.IsLeader: true }]
            && await Task.WhenAny(pending).ConfigureAwait(false) is Task<Choice> asked)
        {
            pending.Remove(asked);
            results.Add(await asked.ConfigureAwait(false));
            if (leaderWait is null && results[^1].Endpoint is not null)
            {
                pending.Add(leaderWait = Task.Delay(LeaderWait, time));
            }
        }

        // Among failures, a specific error says more than an unreachable node.
        Choice best = results.MaxBy(result => (
            result.Response?.IsLeader, result.Response?.Leader is not null, result.Endpoint == _current,
            result.Endpoint != _failed, result.Failure?.Error != LinkError.Unavailable))!;
        _current = best.Endpoint;
        return best;
    }

    private sealed record Choice(LinkEndpoint? Endpoint, LinkException? Failure, LinkResponse? Response = null);
}
