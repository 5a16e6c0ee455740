using System.Diagnostics;
using Replication;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Harness.Drivers;

/// <summary>The numbers of nodes, and changes of members by the nodes' own service.</summary>
internal sealed class ClusterMembers(ClusterSpec spec, INodePlacement placement) : IClusterMembers
{
    // Each node is told at its start where it reaches all that may ever come.
    private const int NumbersPerNode = 50;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan AgainAfter = TimeSpan.FromMilliseconds(200);
    private readonly int[] _numbers = [.. Enumerable.Range(0, spec.Nodes + 1)];

    /// <inheritdoc/>
    public int NumberOf(int node) => _numbers[node];

    /// <summary>Gets every number that a node may get.</summary>
    public IEnumerable<int> AllOf(int node) => Enumerable.Range(0, NumbersPerNode).Select(i => node + (i * spec.Nodes));

    /// <summary>Gives a node a number that nobody had before.</summary>
    public void Renumber(int node) => _numbers[node] = _numbers[node] + spec.Nodes <= NumbersPerNode * spec.Nodes
        ? _numbers[node] + spec.Nodes
        : throw new InvalidOperationException($"Node {node} has had all of its {NumbersPerNode} numbers.");

    /// <inheritdoc/>
    public async Task<bool> ChangeAsync(int? added, int? removed)
    {
        ReplicationClientOptions options = new() { CallTimeout = Patience, AllowPlaintextBeyondLoopback = true };
        foreach (int end in Enumerable.Range(1, spec.Nodes))
        {
            options.Endpoints.Add(placement.ListenOf(end));
        }

        MembershipChange change = new()
        {
            Voters = added is { } voter && !spec.IsLearner(voter) ? [MemberOf(voter)] : [],
            Learners = added is { } learner && spec.IsLearner(learner) ? [MemberOf(learner)] : [],
            Removed = removed is { } number ? [new NodeId(number)] : [],
        };
        using ReplicationClient client = new(options);
        bool areSo = true;
        foreach (string group in await client.GetGroupsAsync().ConfigureAwait(false))
        {
            Membership members = await ChangeAsync(client, group, change).ConfigureAwait(false);
            areSo &= change.Voters.All(voter => members.IsVoter(voter.NodeId))
                && change.Learners.All(learner => members.Find(learner.NodeId) is not null)
                && change.Removed.All(gone => members.Find(gone) is null);
        }

        return areSo;
    }

    /// <summary>Gets a node as it belongs to the groups.</summary>
    public ClusterMember MemberOf(int node) =>
        new(new NodeId(NumberOf(node)), placement.AddressOf(node)) { IsWitness = spec.IsWitness(node) };

    // Another fault may keep most of the voters from answering. Then nothing has changed, and the call is made again.
    private static async Task<Membership> ChangeAsync(ReplicationClient client, string group, MembershipChange change)
    {
        long begun = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return (await client.ChangeMembershipAsync(group, change).ConfigureAwait(false)).Members;
            }
            catch (QuorumUnavailableException e) when (
                e.Reason == RejectReason.MajorityNotActive && Stopwatch.GetElapsedTime(begun) < Patience)
            {
                await Task.Delay(AgainAfter, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }
}
