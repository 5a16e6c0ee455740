using System.Security.Authentication;
using Grpc.Core;
using Replication.Cluster.Levels;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Founding;

/// <summary>One bootstrap call: observes all members and applies <see cref="BootstrapRules"/> until all run.</summary>
internal sealed class BootstrapRun(
    EndpointSet endpoints, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    // A running node reports advertised addresses, which this caller may not reach.
    private readonly Dictionary<int, string> _foundingAddresses = [];

    // The level of a node that was already running is unknown.
    private readonly Dictionary<int, ClusterLevel?> _levels = [];

    // The nodes that have yet to confirm their start; null until all are prepared.
    private HashSet<int>? _unstarted;
    private long _began = time.GetTimestamp();
    private volatile Uri? _lastCalled;
    private volatile string? _failure;
    private bool _hasSeenElection;

    /// <summary>Gets a sentence that names the node that the run waits for. Thread-safe.</summary>
    public string Awaited => _failure ?? $"Waiting for {_lastCalled?.Authority}.";

    private TimeSpan Remaining => timeout - time.GetElapsedTime(_began);

    public async Task<bool> RunAsync()
    {
        try
        {
            return await FoundAndWaitAsync().ConfigureAwait(false);
        }
        catch (ReplicationException) when (_unstarted is { Count: 0 })
        {
            // The cluster is founded, even if a node is slow to open its stores or refuses to report its status.
            return true;
        }
    }

    private async Task<bool> FoundAndWaitAsync()
    {
        bool hasActed = false;
        string problem = "";
        List<ObservedNode> previous = [];
        while (Remaining > TimeSpan.Zero)
        {
            try
            {
                // States only advance, so two equal observations show that they all held at one moment.
                List<ObservedNode> nodes = await ObserveAsync().ConfigureAwait(false);
                if (nodes.SequenceEqual(previous))
                {
                    ObservedNode[] next = BootstrapRules.Next(nodes);
                    if (next.Length == 0 && (hasActed || _hasSeenElection))
                    {
                        return hasActed;
                    }

                    hasActed |= next.Length > 0;
                    await AdvanceAsync(next).ConfigureAwait(false);
                }

                (previous, _failure) = (nodes, null);
                problem = hasActed || nodes.Exists(node => node.Waiting is not null)
                    ? ""
                    : " The nodes run but have never elected a leader. Founding members must not have Join set.";
            }
            catch (CallException e) when (Denials.Find(e) is { } denial)
            {
                throw denial;
            }
            catch (CallException e) when (e.StatusCode is StatusCode.PermissionDenied or StatusCode.FailedPrecondition)
            {
                throw new ReplicationException($"{_lastCalled} refused the bootstrap: {e.Status.Detail}", e);
            }
            catch (CallException e)
            {
                await ThrowIfWrongReplyAsync(e).ConfigureAwait(false);
                _failure = $"Waiting for {_lastCalled!.Authority}. {e.Status.Detail}";

                // A call that the timeout cut short says less than the failure before it.
                if (problem.Length == 0 || e.StatusCode != StatusCode.DeadlineExceeded)
                {
                    problem = $" The call to {_lastCalled} failed: {e.Status.Detail}";
                }
            }

            await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
        }

        throw new ReplicationException(
            $"The bootstrap did not finish within {timeout.TotalSeconds} s. Start all members and repeat it.{problem}");
    }

    private async Task ThrowIfWrongReplyAsync(CallException failure)
    {
        string? mismatch = failure.StatusCode == StatusCode.Unimplemented ? "It is not a node. Check the port."
            : failure.IsFromServer || failure.StatusCode == StatusCode.DeadlineExceeded ? null
            : await PortProbe.FindMismatchAsync(_lastCalled!, cancellationToken).ConfigureAwait(false)
                ?? (failure.Status.DebugException?.GetBaseException() as AuthenticationException)?.Message;
        if (mismatch is not null)
        {
            throw new ReplicationException($"The bootstrap cannot use {_lastCalled}. {mismatch}", failure);
        }
    }

    private async Task AdvanceAsync(ObservedNode[] nodes)
    {
        if (_unstarted is null && nodes is [{ Waiting.Prepared: true }, ..])
        {
            // Waiting for the members must not use up the time for starting them.
            _unstarted = [.. nodes.Select(node => node.Id)];
            _began = time.GetTimestamp();
        }

        ClusterLevel level = BootstrapRules.LevelOf(_levels.Values);
        foreach ((Uri address, int id, BootstrapState? state) in nodes)
        {
            await CallAsync(
                address,
                new BootstrapRequest { DirectoryId = state!.DirectoryId, Level = (uint)level },
                (channel, request, options) => state.Prepared
                    ? channel.Bootstrap.StartAsync(request, options)
                    : channel.Bootstrap.PrepareAsync(request, options)).ConfigureAwait(false);
            if (state.Prepared)
            {
                _unstarted?.Remove(id);
            }
        }
    }

    private async Task<List<ObservedNode>> ObserveAsync()
    {
        List<ObservedNode> nodes = [];
        List<(int Id, string Address)> members = [];
        foreach (Endpoint endpoint in endpoints.All.Where(endpoint => endpoint.IsConfigured))
        {
            nodes.Add(await ObserveAsync(endpoint.Address, members).ConfigureAwait(false));
        }

        foreach ((int id, string address) in members)
        {
            if (nodes.All(node => node.Id != id)
                && endpoints.Learn(_foundingAddresses.GetValueOrDefault(id, address)) is { } endpoint)
            {
                nodes.Add(await ObserveAsync(endpoint.Address, []).ConfigureAwait(false));
            }
        }

        return nodes;
    }

    private async Task<ObservedNode> ObserveAsync(Uri address, List<(int Id, string Address)> members)
    {
        try
        {
            BootstrapState state = await CallAsync(
                address,
                new GetBootstrapStateRequest(),
                (channel, request, options) => channel.Bootstrap.GetStateAsync(request, options)).ConfigureAwait(false);
            members.AddRange(state.Members.Select(member => (member.NodeId, member.Address)));
            foreach (FoundingMember member in state.Members)
            {
                _foundingAddresses.TryAdd(member.NodeId, member.Address);
            }

            _levels[state.NodeId] = (ClusterLevel)Math.Min(state.Level, byte.MaxValue);
            return new ObservedNode(address, state.NodeId, state);
        }
        catch (CallException e) when (e.StatusCode == StatusCode.Unimplemented)
        {
            StatusResponse status =
                await CallAsync(address, new StatusRequest(), KeyValueMethods.Status.Stub).ConfigureAwait(false);
            members.AddRange(status.Members.Select(member => (member.NodeId, member.Address)));
            _unstarted?.Remove(status.NodeId);
            _levels.TryAdd(status.NodeId, null);
            _hasSeenElection |= status.Groups.Count == 0 || status.Groups.Any(group => group.Term > 0);
            return new ObservedNode(address, status.NodeId, null);
        }
    }

    private Task<TResponse> CallAsync<TRequest, TResponse>(
        Uri address, TRequest request, UnaryMethod<TRequest, TResponse> method)
    {
        _lastCalled = address;
        Endpoint endpoint = endpoints.Learn(address.AbsoluteUri)
            ?? throw new ObjectDisposedException(nameof(ReplicationClient));
        CallLimits limits = new(TimeSpan.FromTicks(Math.Max(Remaining.Ticks, Pause.Ticks)), cancellationToken);
        return endpoint.NextConnection(isPipelined: false).Channel.UnaryAsync(method, request, limits);
    }
}
