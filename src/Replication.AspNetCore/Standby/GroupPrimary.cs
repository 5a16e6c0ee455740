using Replication.Grpc.Following;

namespace Replication.Standby;

/// <summary>The primary of one injected store or log, in a node that forwards to it. Thread-safe.</summary>
internal sealed class GroupPrimary(PrimaryRoute route, string group) : IPrimaryTracker
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    public TimeProvider Time => TimeProvider.System;

    public TimeSpan CallTimeout => route.CallTimeout;

    public bool IsDisposed => route.IsDisposed;

    public Primary? Current => route.Node.IsStarted && Choose() is var primary && MayCall(primary) ? primary : null;

    /// <summary>Gets whether calls go to the other cluster now.</summary>
    public bool IsRemote => route.Node.IsStarted && PrimaryRoute.IsPeer(Choose());

    public bool HasTime(long start) => !IsDisposed && Time.GetElapsedTime(start) < CallTimeout;

    public async ValueTask<Primary> FindAsync(long start, CancellationToken token)
    {
        await route.Node.GetHostAsync(token).ConfigureAwait(false);
        while (true)
        {
            Primary primary = Choose();
            if (MayCall(primary))
            {
                return primary;
            }

            if (route.Node.Host.StandbyAgent is { SincePeerContact: not null, PeerAcceptsForwarding: false })
            {
                throw route.Refusal(
                    group, "does not accept forwarded calls. Set Host:Standby:ForwardToPrimary in both regions.");
            }

            if (!HasTime(start))
            {
                throw route.Silence(group);
            }

            await RefreshAsync(token).ConfigureAwait(false);
        }
    }

    public Task RefreshAsync(CancellationToken token) => Task.Delay(RetryDelay, token);

    private Primary Choose() => route.Node.IsExcluded(group) ? route.Excluded : route.Choose();

    private bool MayCall(Primary primary) =>
        !PrimaryRoute.IsPeer(primary) || route.Node.Host.StandbyAgent.PeerAcceptsForwarding;
}
