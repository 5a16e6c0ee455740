using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Runs this node's <see cref="FoundingRound"/>s, and votes in those of others. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores never create wait handles.")]
internal sealed class CatalogFounder(
    CatalogContext host, CatalogReplica replica, Action voted, CancellationToken stopping)
{
    /// <summary>Long enough for a member that has just started to connect.</summary>
    public static readonly TimeSpan GateTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan ResendInterval = TimeSpan.FromMilliseconds(100);

    private readonly SemaphoreSlim _proposing = new(1);
    private readonly SemaphoreSlim _voting = new(1);
    private readonly Channel<(NodeId From, FoundingReply Reply)> _replies =
        Channel.CreateBounded<(NodeId, FoundingReply)>(
            new BoundedChannelOptions(256) { FullMode = BoundedChannelFullMode.DropOldest });

    private volatile CatalogVote _vote = host.Records.Vote;

    /// <summary>Gets whether a founding was interrupted after this node had accepted it.</summary>
    public bool IsUnfinished => _vote.Accepted is not null && host.Groups.Catalog is null;

    /// <summary>Gets or sets what tells the state of the gate. It is set before any call.</summary>
    public Func<RecordStatus> Gate { get; set; } = null!;

    /// <summary>Creates the error of every call that needs the record before the cluster has it.</summary>
    public static CatalogException NoRecord(IEnumerable<long> missing) => new(
        CatalogError.MembersNotReady,
        "The cluster has no record yet, which needs every node to run this release. "
            + (Describe(missing) is { Length: > 0 } nodes
                ? $"Waiting for {nodes}. Start each such node, or remove it with 'replication node remove'. "
                : "")
            + "If all nodes run, see 'replication doctor'.");

    public void Receive(NodeId from, FoundingReply reply) => _replies.Writer.TryWrite((from, reply));

    public async Task<FoundingReply> VoteAsync(FoundingRequest request, CancellationToken token)
    {
        await _voting.WaitAsync(token).ConfigureAwait(false);
        try
        {
            GroupRecord? catalog = host.Groups.Catalog?.Record;
            if (catalog is null && request.ApplyTo(_vote) is var vote && vote != _vote)
            {
                // Memory must not fall behind the file, so only the end of the host interrupts this.
                await host.Changes.WriteVoteAsync(vote).WaitAsync(stopping).ConfigureAwait(false);
                _vote = vote;
                voted();
            }

            return new FoundingReply(request.Round, _vote, catalog, [.. host.Nodes().Select(node => (long)node.Value)]);
        }
        finally
        {
            _voting.Release();
        }
    }

    /// <inheritdoc cref="IRecordNode.Promise"/>
    public async Task PromiseAsync(ClusterLevel level, bool isFounding, CancellationToken token)
    {
        // From now on, a declared group without a record is a new one.
        await Task.WhenAll(host.Groups.All.Where(group => host.Records.Find(group.Name) is null)
            .Select(group => host.Changes.CreateAsync(group.Record))).WaitAsync(token).ConfigureAwait(false);
        await _voting.WaitAsync(token).ConfigureAwait(false);
        try
        {
            CatalogVote vote = _vote with { Level = level, IsFounding = isFounding };
            await host.Changes.WriteVoteAsync(vote).WaitAsync(stopping).ConfigureAwait(false);
            (_vote, host.Groups.Level.Promised) = (vote, vote.Level);
            host.Logger.RecordPromised(host.Self.Value, FormatLevels.ReleaseOf(level));
        }
        finally
        {
            _voting.Release();
        }
    }

    /// <summary>Finds the cluster's catalog, and starts this node's replica of it.</summary>
    /// <param name="mayFound">Whether to found one if there is none.</param>
    /// <param name="token">Stops the search.</param>
    /// <returns>The catalog's group; null if there is none.</returns>
    /// <exception cref="CatalogException">Some members did not agree in time.</exception>
    public async Task<HostedGroup?> FindAsync(bool mayFound, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        while (host.Groups.Catalog is null)
        {
            FoundingRound round = NewRound();
            await _proposing.WaitAsync(token).ConfigureAwait(false);
            try
            {
                await RunAsync(round, mayFound, start, token).ConfigureAwait(false);
            }
            finally
            {
                _proposing.Release();
            }

            if (round.Decided is { } catalog)
            {
                await replica.JoinAsync(catalog, token).ConfigureAwait(false);
            }
            else if (round.FoundNone && !mayFound)
            {
                break;
            }
            else if (host.Groups.Catalog is null)
            {
                await Task.Delay(ResendInterval * (1 + (4 * Random.Shared.NextDouble())), host.Time, token)
                    .ConfigureAwait(false);
            }
        }

        return host.Groups.Catalog;
    }

    private FoundingRound NewRound()
    {
        Membership members = host.FirstMembers();
        NodeId[] nodes = host.Nodes();
        return members.Find(host.Self) is not null && nodes.Contains(host.Self)
            ? new(Random.Shared.NextInt64(), host.Self, nodes, GroupRecord.OfCatalog(CatalogContext.NewId(), members))
            : throw new QuorumUnavailableException(
                $"Node {host.Self} is not yet a settled member of any group. Retry, or send the request to a member.",
                RejectReason.NotLeader, NodeId.None);
    }

    // Ends early if the round cannot succeed, but another might.
    private async Task RunAsync(FoundingRound round, bool mayFound, long start, CancellationToken token)
    {
        while (round is { Decided: null, IsPreempted: false } && host.Groups.Catalog is null
            && (mayFound || !round.FoundNone))
        {
            round.Excuse(mayFound ? Gate().Absent : []);
            round.Propose();
            FoundingRequest request = round.Request;
            NodeId[] missing = [.. round.Missing];
            foreach (NodeId peer in missing.Where(node => node != host.Self))
            {
                host.Send(peer, request);
            }

            if (missing.Contains(host.Self))
            {
                round.Receive(host.Self, await VoteAsync(request, token).ConfigureAwait(false));
            }

            if (!await CollectAsync(round, request, token).ConfigureAwait(false) && (mayFound || !round.FoundNone))
            {
                ThrowIfOverdue(round, host.Time.GetElapsedTime(start));
                if (round.Strangers.Count > 0 || (mayFound && round.Missing.Intersect(Gate().Absent).Any()))
                {
                    return;
                }
            }
        }
    }

    // Returns whether the step is over.
    private async Task<bool> CollectAsync(FoundingRound round, FoundingRequest step, CancellationToken token)
    {
        using CancellationTokenSource resend = new(ResendInterval, host.Time);
        using CancellationTokenRegistration link = token.Register(resend.Cancel);
        try
        {
            while (round is { Decided: null, IsPreempted: false, Missing.Count: > 0 } && round.Request == step)
            {
                (NodeId from, FoundingReply reply) =
                    await _replies.Reader.ReadAsync(resend.Token).ConfigureAwait(false);
                round.Receive(from, reply);
            }

            return true;
        }
        catch (OperationCanceledException)
        {
            token.ThrowIfCancellationRequested();
            return false;
        }
    }

    private void ThrowIfOverdue(FoundingRound round, TimeSpan elapsed)
    {
        ITransport network = host.Definition.Transport;
        NodeId[] silent = [.. round.Missing.Where(node => node != host.Self && !network.IsConnectedTo(node))];
        bool isOverdue = elapsed > host.Definition.Options.WriteTimeout;
        if (round.Strangers.Count > 0 && elapsed > GateTimeout)
        {
            throw new CatalogException(
                CatalogError.MembersNotReady,
                $"The cluster has no record yet, and node {host.Self} shares no group with "
                    + $"{Describe(round.Strangers)}. Send the request to a node that knows all members.");
        }

        if (isOverdue || (silent.Except(Gate().Absent).Any() && elapsed > GateTimeout && !host.Groups.Level.IsFounding))
        {
            IEnumerable<NodeId> late = isOverdue ? round.Missing : silent;
            throw NoRecord(late.Select(node => (long)node.Value));
        }
    }

    private static string Describe(IEnumerable<long> nodes) => string.Join(", ", nodes.Select(node => $"node {node}"));
}
