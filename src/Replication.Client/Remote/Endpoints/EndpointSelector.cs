namespace Replication.Grpc.Remote;

/// <summary>Chooses the node for each attempt, and checks the nodes in use in the background. Thread-safe.</summary>
/// <remarks>The choice affects only availability. <see cref="Errors.RetryState"/> decides what is safe.</remarks>
internal sealed class EndpointSelector : IDisposable
{
    private readonly EndpointSet _endpoints;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private volatile Endpoint _preferred;
    private bool _isMonitoring;

    public EndpointSelector(EndpointSet endpoints, TimeProvider time)
    {
        (_endpoints, _time) = (endpoints, time);
        // A node's own client has no endpoints at first. It chooses only by routes.
        _preferred = endpoints.All.FirstOrDefault()!;
        Nearest = new NearestEndpoint(endpoints, time);
        _timer = endpoints.Peers is not null
            ? time.CreateTimer(_ => CheckPeers(), null, EndpointHealth.CheckInterval, EndpointHealth.CheckInterval)
            : time.CreateTimer(_ => CheckNodes(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public NearestEndpoint Nearest { get; }

    /// <summary>Gets the usual node if it is known to be ready; otherwise use <see cref="ChooseAsync"/>.</summary>
    /// <param name="isLocal">Whether the nearest node is wanted rather than the leader.</param>
    public Endpoint? TryChoose(bool isLocal)
    {
        if (isLocal)
        {
            Nearest.Use();
        }

        Endpoint usual =
            isLocal && Nearest.Current is { Health.IsSuspect: false, IsAvoided: false } near ? near : _preferred;
        return usual.IsEligible ? usual : null;
    }

    /// <summary>Checks nodes until one is ready. Falls back to one that only responds: readiness is a preference,
    /// because no node is ready during an election.</summary>
    /// <param name="isLocal">As for <see cref="TryChoose"/>.</param>
    /// <param name="excluded">Nodes that cannot serve this call.</param>
    /// <param name="limit">The longest wait for checks.</param>
    /// <param name="cancellationToken">Ends the wait early, without an exception.</param>
    /// <returns>Null if no node responds.</returns>
    public async Task<Endpoint?> ChooseAsync(
        bool isLocal, Endpoint[] excluded, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (!Interlocked.Exchange(ref _isMonitoring, true))
        {
            _timer.Change(EndpointHealth.CheckInterval, EndpointHealth.CheckInterval);
        }

        using CancellationTokenSource wait = new(limit, _time);
        using CancellationTokenRegistration link = cancellationToken.Register(wait.Cancel);
        Endpoint before = _preferred;
        Endpoint? chosen = await FindBestAsync(isLocal, excluded, wait.Token).ConfigureAwait(false);

        // The address may be a load balancer, or a name for several nodes. Keep a connection that still serves.
        if (chosen is { IsConfigured: true, Health.IsSuspect: true, IsServing: false } && !wait.IsCancellationRequested
            && chosen.Health.TryReconnect())
        {
            chosen = await FindBestAsync(isLocal, excluded, wait.Token).ConfigureAwait(false);
        }

        if (chosen is not null && !(isLocal && chosen == Nearest.Current))
        {
            Interlocked.CompareExchange(ref _preferred, chosen, before);
        }

        return chosen;
    }

    /// <summary>A node could not serve and named the leader, which is considered first from now on.</summary>
    /// <returns>The leader; null if its address is unusable or it has just failed.</returns>
    public Endpoint? LeaderIs(string? address) =>
        _endpoints.Learn(address) is { IsAvoided: false } leader ? _preferred = leader : null;

    /// <summary>A node forwarded a call to the leader. That route works, so calls move only after a check has shown
    /// that the direct one works too.</summary>
    public void ForwardedTo(string address)
    {
        if (_endpoints.Learn(address) is not { } leader)
        {
            return;
        }

        if (leader.IsEligible || (leader is { IsAvoided: false, Health.IsResponsive: true } && !_preferred.IsEligible))
        {
            _preferred = leader;
        }
        else if (!leader.IsInUse)
        {
            _ = leader.Health.CheckAsync();
        }

        leader.Used.Record();
    }

    /// <summary>A node could not serve. If it was the preferred one, it is considered last from now on.</summary>
    public void Failed(Endpoint failed)
    {
        Endpoint[] all = _endpoints.All;
        Interlocked.CompareExchange(ref _preferred, all[(Array.IndexOf(all, failed) + 1) % all.Length], failed);
    }

    public void Dispose() => _timer.Dispose();

    private async Task<Endpoint?> FindBestAsync(bool isLocal, Endpoint[] excluded, CancellationToken wait)
    {
        Dictionary<Endpoint, Task> checks = [];
        if (Candidates(isLocal, excluded) is [{ IsAvoided: false, Health.IsSuspect: false } first, ..])
        {
            checks[first] = first.IsEligible ? Task.CompletedTask : first.Health.CheckAsync();
            await checks[first].WaitAsync(wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (first.IsEligible)
            {
                return first;
            }
        }

        while (true)
        {
            // A check may discover further candidates.
            Endpoint[] candidates = Candidates(isLocal, excluded);
            foreach (Endpoint endpoint in candidates.Where(e => !e.Health.IsReady && !checks.ContainsKey(e)))
            {
                checks[endpoint] = endpoint.Health.CheckAsync();
            }

            Endpoint[] pending = [.. checks.Keys.Where(e => !checks[e].IsCompleted)];
            Endpoint? best = candidates.Where(e => e.Health.IsResponsive).MinBy(e => (!e.Health.IsReady, e.IsAvoided));

            // With a fallback at hand, a node that failed its last check must not delay every call.
            Task[] awaited = [.. pending.Where(e => best is null || !e.Health.IsSuspect).Select(e => checks[e])];
            if (best is { IsEligible: true } || awaited.Length == 0 || wait.IsCancellationRequested)
            {
                return best;
            }

            Task next = Task.WhenAny(awaited);
            await next.WaitAsync(wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Endpoint[] Candidates(bool isLocal, Endpoint[] excluded)
    {
        Endpoint[] all = _endpoints.All;
        int start = Math.Max(Array.IndexOf(all, _preferred), 0);
        Endpoint[] ordered = [isLocal ? Nearest.Current : all[start], .. all[start..], .. all[..start]];
        return [.. ordered.Except(excluded)];
    }

    private void CheckPeers()
    {
        foreach (Endpoint peer in _endpoints.All.Where(peer => peer.IsInUse))
        {
            if (peer.Health.IsSilent)
            {
                peer.AbortPipelinedCalls();
            }

            _ = peer.Health.CheckAsync();
        }
    }

    // Also runs while the client is idle, which keeps its member list current.
    private void CheckNodes()
    {
        Endpoint[] all = _endpoints.All;
        Endpoint preferred = _preferred;
        Endpoint? ready = preferred.Health.IsReady ? preferred : Array.Find(all, e => e.Health.IsReady);
        if (ready is not null && preferred.Health.IsSuspect)
        {
            Interlocked.CompareExchange(ref _preferred, ready, preferred);
        }

        Nearest.Update();
        bool checksAll = ready != preferred || Nearest.IsSearching;
        foreach (Endpoint endpoint in all)
        {
            if (ready is not null && endpoint.Health.IsSilent)
            {
                endpoint.AbortPipelinedCalls();
            }

            if (endpoint == preferred || endpoint.IsInUse || checksAll)
            {
                _ = endpoint.Health.CheckAsync();
            }
        }
    }
}
