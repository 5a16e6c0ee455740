using System.Collections.Immutable;
using Replication.Catalog;
using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Recovery;

/// <summary>One execution of the command, which takes all survivors through the stages. It stores nothing.</summary>
internal sealed class RecoveryRun
{
    private const int SilentIntervals = 15;
    private const int StageIntervals = 300;
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(500);

    private readonly RecoveryAgent _agent;
    private readonly CatalogState _known;
    private readonly bool _acceptsLoss;
    private readonly SortedDictionary<NodeId, (StageReply? Reply, TimeSpan HeardAt)> _nodes = [];
    private StageRequest _request;
    private GroupId[]? _broken;
    private TimeSpan _startedAt;
    private TimeSpan _sendAt;

    public RecoveryRun(RecoveryAgent agent, long id, IEnumerable<NodeId> lost, bool acceptsLoss)
    {
        (_agent, _known, _acceptsLoss, _startedAt) = (agent, agent.Node.Known.Catalog, acceptsLoss, agent.Clock);
        _request = new StageRequest(id, Round: 1, RecoveryStage.Survey, Number: 0, [.. lost], _known.Changes.Count);
        _nodes[agent.Node.Id] = (null, agent.Clock);
    }

    public RecoveryStage Stage => _request.Stage;

    public bool HasEnded { get; private set; }

    /// <summary>Gets the plan that was carried out or, without consent, would be.</summary>
    public RecoveryPlan? Plan { get; private set; }

    /// <summary>Gets whether the plan is that of an interrupted run.</summary>
    public bool IsResumed { get; private set; }

    /// <summary>Gets whether an earlier run has left nothing to do.</summary>
    public bool IsNeedless { get; private set; }

    /// <inheritdoc cref="Survivors.Unchecked"/>
    public IReadOnlyList<string> Unchecked { get; private set; } = [];

    /// <inheritdoc cref="RecoveryPlanner.ExplainDamage"/>
    public IReadOnlyList<string> Damage { get; private set; } = [];

    public ClusterException? Failure { get; private set; }

    public IReadOnlyCollection<NodeId> Nodes => _nodes.Keys;

    public void Received(NodeId from, StageReply reply)
    {
        if (reply.Run == _request.Run && reply.Round == _request.Round && _nodes.TryGetValue(from, out var last)
            && last.Reply is null or { Outcome: StageOutcome.Working }
            && (reply is not { Outcome: StageOutcome.Done, Inventory: null } || Stage > RecoveryStage.Hold))
        {
            _nodes[from] = (reply, _agent.Clock);
        }
    }

    public void Step()
    {
        try
        {
            if (ListPending() is [])
            {
                Advance();
            }

            ThrowIfStuck();
        }
        catch (ClusterException error)
        {
            string state = Stage == RecoveryStage.Survey
                ? "Nothing was changed."
                : "The recovery is unfinished: repeat the command to continue it.";
            (Failure, HasEnded) = (new(error.Error, $"{error.Message} {state}"), true);
        }

        if (!HasEnded && _agent.Clock >= _sendAt)
        {
            _sendAt = _agent.Clock + _agent.Interval;
            _agent.Send(ListPending(), _request);
        }
    }

    private NodeId[] ListPending() =>
        [.. _nodes.Where(node => node.Value.Reply?.Outcome != StageOutcome.Done).Select(node => node.Key)];

    private void ThrowIfStuck()
    {
        if (_nodes.Values.FirstOrDefault(node => node.Reply?.Outcome == StageOutcome.Refused).Reply is { } refusal)
        {
            throw RecoveryPlanner.Refusal(refusal.Detail);
        }

        (TimeSpan now, TimeSpan unit) = (_agent.Clock, _agent.Interval > MinInterval ? _agent.Interval : MinInterval);
        NodeId[] pending = ListPending();
        if (Array.FindAll(pending, node => now - _nodes[node].HeardAt > SilentIntervals * unit) is [_, ..] silent)
        {
            throw RecoveryPlanner.Refusal(
                $"A recovery needs every node that is not lost, but node {_agent.Node.Id} gets no response from "
                + $"{string.Join(", ", silent.Select(node => $"node {node}"))}. Start each with release 0.4 or later, "
                + "or name it as lost.");
        }

        if (pending is [var late, ..] && now - _startedAt > StageIntervals * unit)
        {
            throw new ClusterException(
                ClusterError.Blocked,
                $"Node {late} still waits for '{_nodes[late].Reply?.Detail}'. A replica may be catching up; if not, "
                + "check the nodes' logs and disks.");
        }
    }

    private void Advance()
    {
        if (Stage == RecoveryStage.Finish)
        {
            HasEnded = true;
            return;
        }

        if (Stage > RecoveryStage.Hold)
        {
            Begin(_request with { Stage = Stage + 1, Plan = null });
            return;
        }

        Survivors survivors = new(
            _known, _nodes.ToImmutableSortedDictionary(node => node.Key, node => node.Value.Reply!.Inventory!),
            _request.Lost);
        if (survivors.Placement.HasRecord && AskUnasked(survivors))
        {
            return;
        }

        if (Stage == RecoveryStage.Survey)
        {
            Decide(survivors);
            return;
        }

        // The nodes report at different times, so only two equal rounds show what is broken.
        Plan = RecoveryPlanner.Plan(survivors, _request.Number);
        GroupId[] broken = [.. Plan.Groups.Select(group => group.Id)];
        bool isStable = _broken?.SequenceEqual(broken) == true;
        _broken = broken;
        Begin(
            !isStable ? _request with { Stage = RecoveryStage.Fence }
            : Stage == RecoveryStage.Fence ? _request with { Stage = RecoveryStage.Hold, Held = broken }
            : _request with { Stage = RecoveryStage.Prepare, Held = [], Plan = Plan });
    }

    // Each survivor may know nodes that the others do not.
    private bool AskUnasked(Survivors survivors)
    {
        NodeId[] nodes = [.. survivors.ListNodes().Except(survivors.Lost).Except(_nodes.Keys)];
        Array.ForEach(nodes, node => _nodes[node] = (null, _agent.Clock));
        _sendAt = _agent.Clock;
        return nodes.Length > 0;
    }

    private void Decide(Survivors survivors)
    {
        if (survivors.Lost.FirstOrDefault(_nodes.ContainsKey) is { IsNone: false } alive)
        {
            throw RecoveryPlanner.Refusal(
                $"Node {alive} was named as lost earlier, but it responds. Stop it for good.");
        }

        // An interrupted run may have fenced only some survivors. The others must probe its nodes again.
        RecoveryProgress[] progress = [.. survivors.Nodes.Values.Select(node => node.Progress)];
        if (progress.Any(node => !node.Refused.Union(_request.Lost).IsSupersetOf(survivors.Lost)))
        {
            Begin(_request with { Lost = survivors.Lost });
            return;
        }

        Unchecked = [.. survivors.Unchecked];
        bool isUnfinished = progress.Any(node => node.IsUnfinished);
        IsResumed = isUnfinished && survivors.LastPlan is { } last && last.Lost.SetEquals(survivors.Lost)
            && progress.All(node => node.Number == last.Number);
        Plan = IsResumed ? survivors.LastPlan! : RecoveryPlanner.Plan(survivors, survivors.NextNumber);
        Damage = [.. RecoveryPlanner.ExplainDamage(survivors, Plan)];
        CheckNames(survivors);
        IsNeedless = !isUnfinished && survivors.Lost.IsSubsetOf(survivors.Placement.LostNodes)
            && Plan.Groups.All(group => group.Source.IsNone
                && (!group.IsPlaced || survivors.Placement.Find(group.Id) is { Nodes.Count: 0 }));
        HasEnded = IsNeedless || !_acceptsLoss;
        if (!HasEnded)
        {
            RecoveryStage next = !IsResumed ? RecoveryStage.Fence
                : survivors.PendingPlan is null ? RecoveryStage.Finish
                : RecoveryStage.Prepare;
            Begin(
                _request with { Stage = next, Number = Plan.Number, Lost = Plan.Lost, Plan = IsResumed ? Plan : null });
        }
    }

    private void CheckNames(Survivors survivors)
    {
        NodeId[] nodes = [.. survivors.ListNodes()];
        if (_request.Lost.Except(nodes).Except(survivors.Placement.Roster.Nodes.Keys)
            .Except(survivors.Nodes.Values.SelectMany(node => node.Progress.Refused)) is [var unknown, ..])
        {
            throw new ClusterException(
                ClusterError.UnknownNode,
                $"Node {unknown} is not in the cluster. Its nodes are {string.Join(", ", nodes)}.");
        }
    }

    private void Begin(StageRequest request)
    {
        _request = request with { Round = request.Round + 1 };
        (_startedAt, _sendAt) = (_agent.Clock, _agent.Clock);
        Array.ForEach([.. _nodes.Keys], node => _nodes[node] = (null, _agent.Clock));
    }
}
