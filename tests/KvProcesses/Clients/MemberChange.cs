using System.Diagnostics;
using KvProcesses.Processes;
using Replication;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace KvProcesses.Clients;

/// <summary>One change of the voters of a cluster whose nodes all vote: a new node comes, one leaves, or
/// both.</summary>
public sealed class MemberChange
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);
    private readonly NodeCluster _cluster;
    private readonly ClusterClient _client;

    /// <summary>Creates a change; nothing is asked for yet.</summary>
    /// <param name="cluster">The nodes, the new one among them.</param>
    /// <param name="client">Reaches them.</param>
    /// <param name="added">The node that comes, or none.</param>
    /// <param name="removed">The node that leaves, or none.</param>
    public MemberChange(NodeCluster cluster, ClusterClient client, int? added, int? removed)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        (_cluster, _client, Added, Removed) = (cluster, client, added, removed);
        Before = [.. cluster.NodeIds.Where(node => node != added)];
        After = [.. cluster.NodeIds.Where(node => node != removed)];
    }

    /// <summary>Gets the node that comes.</summary>
    public int? Added { get; }

    /// <summary>Gets the node that leaves.</summary>
    public int? Removed { get; }

    /// <summary>Gets the voters before the change, in order.</summary>
    public IReadOnlyList<int> Before { get; }

    /// <summary>Gets the voters after it, in order.</summary>
    public IReadOnlyList<int> After { get; }

    private ClusterMember[] Newcomers => Added is { } node ? [new(new NodeId(node), _cluster.Addresses[node])] : [];

    /// <summary>Makes the first half of the change: the new node learns, until it has what was committed.</summary>
    /// <param name="timeout">How long at most.</param>
    /// <returns>Completes when it has.</returns>
    /// <exception cref="TimeoutException">It has not.</exception>
    public async Task TeachAsync(TimeSpan timeout)
    {
        if (Added is not { } node)
        {
            return;
        }

        using CancellationTokenSource limit = new(timeout);
        await AskAsync(new MembershipChange { Learners = Newcomers }, limit.Token).ConfigureAwait(false);
        NodeView?[] views = await Task.WhenAll(Before.Select(_client.ViewAsync)).ConfigureAwait(false);
        long committed = views.Max(view => view?.CommitIndex ?? 1);
        while (!((await _client.ViewAsync(node).ConfigureAwait(false))?.AppliedIndex >= committed))
        {
            if (limit.IsCancellationRequested)
            {
                throw new TimeoutException($"Node {node} did not catch up within {timeout.TotalSeconds} s.");
            }

            await Task.Delay(Pause, CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>Asks for the change, again and again.</summary>
    /// <param name="cancellationToken">Gives up; what has begun may still end either way.</param>
    /// <returns>Whether it is done.</returns>
    public Task<bool> AskAsync(CancellationToken cancellationToken) => AskAsync(
        new MembershipChange { Voters = Newcomers, Removed = Removed is { } node ? [new NodeId(node)] : [] },
        cancellationToken);

    /// <summary>Waits for the outcome of a change that was given up, makes it to its end, and retires the node that
    /// left. All nodes must run.</summary>
    /// <param name="timeout">How long each wait lasts at most.</param>
    /// <returns>Whether it had been made already; and what is wrong with the members, null if nothing is.</returns>
    /// <exception cref="TimeoutException">The voters don't come to agree.</exception>
    public async Task<(bool WasMade, string? Objection)> FinishAsync(TimeSpan timeout)
    {
        MembersView outcome = await SettledAsync(timeout).ConfigureAwait(false);
        bool wasMade = outcome.Voters.SequenceEqual(After);
        using CancellationTokenSource limit = new(timeout);
        await AskAsync(limit.Token).ConfigureAwait(false);
        MembersView end = await SettledAsync(timeout).ConfigureAwait(false);
        if (Removed is { } node)
        {
            await _cluster.RetireAsync(node).ConfigureAwait(false);
        }

        return (wasMade,
            !wasMade && !outcome.Voters.SequenceEqual(Before) ? $"{this} came to neither of the two: {outcome}"
            : !end.Voters.SequenceEqual(After) || end.Learners.Count > 0 ? $"{this} was not made: {end}"
            : null);
    }

    /// <inheritdoc/>
    public override string ToString() => $"({string.Join(' ', Before)}) to ({string.Join(' ', After)})";

    private async Task<bool> AskAsync(MembershipChange change, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await _client.ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
                return true;
            }
            catch (Exception e) when (e is ReplicationException or OperationCanceledException)
            {
                await Task.Delay(Pause, CancellationToken.None).ConfigureAwait(false);
            }
        }

        return false;
    }

    // A leader has no change under way, and each of its voters names that leader and the same members.
    private async Task<MembersView> SettledAsync(TimeSpan timeout)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            MembersView[] views = [.. (await Task.WhenAll(_cluster.NodeIds.Select(_client.MembersAsync))
                .ConfigureAwait(false)).OfType<MembersView>()];
            if (views.FirstOrDefault(leader => leader.Leader == leader.NodeId && leader.Voters.All(
                voter => views.Any(view => view.NodeId == voter && Agrees(view, leader)))) is { } settled)
            {
                return settled;
            }

            if (Stopwatch.GetElapsedTime(began) > timeout)
            {
                throw new TimeoutException($"The voters of {this} don't agree within {timeout.TotalSeconds} s: "
                    + string.Join<MembersView>(" | ", views));
            }

            await Task.Delay(Pause, CancellationToken.None).ConfigureAwait(false);
        }
    }

    private static bool Agrees(MembersView view, MembersView leader) =>
        view is { IsJoint: false, IsChanging: false } && view.Leader == leader.NodeId
        && view.Voters.SequenceEqual(leader.Voters) && view.Learners.SequenceEqual(leader.Learners);
}
