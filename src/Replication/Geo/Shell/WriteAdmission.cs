using Replication.Geo.State;
using Replication.Sessions;

namespace Replication.Geo.Shell;

/// <summary>Keeps GeoAcked writes without a fallback out of the log while one link cannot confirm them. Thread-safe.
/// </summary>
/// <remarks>What this node knows may be out of date, so writes share one brief probe before they are rejected.
/// </remarks>
internal sealed class WriteAdmission(LinkedReplica replica, LinkContacts contacts, CancellationToken stop)
{
    // A primary hears from its standby every second. One that has just replied gets longer to reply again.
    private static readonly TimeSpan ReplyLifetime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan SilentProbeTime = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private bool _isProbing;

    // Null while a probe is overdue.
    private List<TaskCompletionSource>? _waiting;

    /// <summary>Explains why a write cannot be confirmed, and how to go on without the other cluster.</summary>
    public static string Explain(string problem, string link) =>
        $"{problem}. To write without it, add a fallback: geo:{link},quorum or WithFallback(WriteDurability.Quorum)";

    /// <summary>Gets the outcome of an attempt that is not proposed. An earlier one may have committed here.</summary>
    public static WriteOutcome OutcomeOf(WriteStamp? stamp) =>
        stamp is { IsResent: true } ? WriteOutcome.Indeterminate : WriteOutcome.Rejected;

    /// <summary>Tells why a write must not be proposed; null if it may be.</summary>
    public async ValueTask<string?> FindObstacleAsync(Link link)
    {
        if (ProblemOf(link) is null)
        {
            return null;
        }

        await JoinProbeAsync(link).ConfigureAwait(false);
        return ProblemOf(link) is { } problem ? Explain($"The standby at {link.Peer} {problem}", link.Name) : null;
    }

    private string? ProblemOf(Link link)
    {
        TimeSpan silence = contacts.Peers.SilenceOf(link);
        string? problem = contacts.Peers.LastReplyOf(link)?.Peer switch
        {
            _ when silence >= replica.Environment.WriteTimeout => $"has not responded for {silence.TotalSeconds:0} s",
            { AllowsIndexes: false } => "has not finished its upgrade to release 0.5, and copies nothing until it has",
            { RefusesToCopy: true, Role: GeoRole.Fenced } => "is fenced, and copies nothing until its failback",
            { RefusesToCopy: true } => "was last seen as a primary, and copies nothing until its failback",
            { } peer when peer.FollowsAnother(link) => $"follows {peer.Primary}, and copies nothing from this cluster",
            _ => null,
        };

        // A node that cannot write at all must say that instead, so that its client tries another node or cluster.
        return problem is not null && replica.Guard.IsActive(replica.State, replica.Group.Now)
            && !replica.Group.Status.Raft.Leader.IsNone
                ? problem
                : null;
    }

    private Task JoinProbeAsync(Link link)
    {
        TaskCompletionSource done = new();
        bool isFirst;
        lock (_gate)
        {
            isFirst = !_isProbing;
            (_isProbing, _waiting) = (true, isFirst ? [] : _waiting);
            if (_waiting is null)
            {
                return Task.CompletedTask;
            }

            _waiting.Add(done);
        }

        if (isFirst)
        {
            _ = RunAsync(link);
        }

        return done.Task;
    }

    private async Task RunAsync(Link link)
    {
        bool isAlive = replica.Group.Now - contacts.Peers.LastReplyOf(link)?.HeardAt < ReplyLifetime;
        Task probe = ProbeAsync(link);
        bool isOver = await replica.TryWaitAsync(probe, isAlive ? ReplyLifetime : SilentProbeTime)
            .ConfigureAwait(false);
        List<TaskCompletionSource> waiting;
        lock (_gate)
        {
            (waiting, _waiting, _isProbing) = (_waiting!, null, !isOver);
        }

        // One caller's code must not hold up the others.
        waiting.ForEach(write => _ = replica.Environment.Spawn(() => Task.FromResult(write.TrySetResult())));
        if (!isOver)
        {
            await probe.ConfigureAwait(false);
            lock (_gate)
            {
                _isProbing = false;
            }
        }
    }

    private async Task ProbeAsync(Link link)
    {
        try
        {
            await contacts.ProbeAsync(link, stop).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The link is down or gone, or the node has stopped. What was known stays true.
        }
    }
}
