using System.Collections.Immutable;
using Replication.Cluster.Record;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery;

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

    public RecoveryRun(RecoveryAgent agent, long id, RecoveryStage first, IEnumerable<NodeId> lost, bool acceptsLoss)
    {
        (_agent, _known, _acceptsLoss, _startedAt) = (agent, agent.Node.Known.Catalog, acceptsLoss, agent.Clock);
        _request = new StageRequest(id, Round: 1, first, Number: 0, [.. lost], _known.Changes.Count);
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

    /// <summary>Gets the nodes that a cancel admits again.</summary>
    public IReadOnlyList<NodeId> Admitted { get; private set; } = [];

    public ClusterException? Failure { get; private set; }

    /// <summary>Gets what a failed run leaves behind, as a sentence.</summary>
    public string Effect => Stage switch
    {
        RecoveryStage.Survey or RecoveryStage.Review => _agent.Node.Progress.IsUnfinished
            ? "This attempt changed nothing, and the earlier recovery is still unfinished."
            : "This attempt changed nothing.",
        RecoveryStage.Revoke or RecoveryStage.Lift => "The recovery is not cancelled yet.",
        _ => "The recovery is unfinished: 'replication doctor' says how to continue.",
    };

    public IReadOnlyCollection<NodeId> Nodes => _nodes.Keys;

    public void Received(NodeId from, StageReply reply)
    {
        if (reply.Run == _request.Run && reply.Round == _request.Round && _nodes.TryGetValue(from, out var last)
            && last.Reply is null or { Outcome: StageOutcome.Working }
            && (reply is not { Outcome: StageOutcome.Done, Inventory: null } || !_request.WantsInventory))
        {
            _nodes[from] = (reply, _agent.Clock);

            // This node may have missed the fence, and have asked nodes that a cancel does not need.
            foreach (NodeId lost in Stage == RecoveryStage.Review ? reply.Inventory?.Progress.Refused ?? [] : [])
            {
                _nodes.Remove(lost);
            }
        }
    }

    /// <summary>Notes the reply to a probe.</summary>
    public void Heard(NodeId from, LifeProbe reply)
    {
        if (reply.Run == _request.Run && _nodes.TryGetValue(from, out var last) && last.Reply is not null)
        {
            _nodes[from] = (last.Reply, _agent.Clock);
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
            (Failure, HasEnded) = (error, true);
        }

        if (!HasEnded && _agent.Clock >= _sendAt)
        {
            _sendAt = _agent.Clock + _agent.Interval;
            _agent.Send(ListPending(), _request);

            // The others may be waiting for a node that has completed the stage, and has failed since.
            _agent.Send(_nodes.Keys.Except(ListPending()), new LifeProbe(_request.Run, IsReply: false));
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
        NodeId[] silent = [.. _nodes.Keys.Where(node => now - _nodes[node].HeardAt > SilentIntervals * unit)];
        if (silent.Length > 0)
        {
            throw RecoveryPlanner.Refusal(ExplainSilence(silent));
        }

        if (pending is [var late, ..] && now - _startedAt > StageIntervals * unit)
        {
            throw new ClusterException(
                ClusterError.Blocked,
                $"Node {late} still waits for '{_nodes[late].Reply?.Detail}'. A replica may be catching up; if not, "
                + "check the nodes' logs and disks.");
        }
    }

    private string ExplainSilence(NodeId[] silent)
    {
        // Naming a running node as lost would make two clusters.
        NodeId running = Array.Find(silent, node => _agent.Contacts.HasRunSince(node, _nodes[node].HeardAt));
        string remedy = !running.IsNone
            ? $"Node {running} runs, but may refuse this one. Send the command to it, or ask 'replication doctor'."
            : _request.IsCancel ? "Start each, and repeat the command."
            : "Start each, or name it as lost.";
        return $"A {(_request.IsCancel ? "cancel" : "recovery")} needs every node that is not lost, but node "
            + $"{_agent.Node.Id} gets no response from {string.Join(", ", silent.Select(node => $"node {node}"))}. "
            + remedy;
    }

    private void Advance()
    {
        if (Stage is RecoveryStage.Finish or RecoveryStage.Lift)
        {
            HasEnded = true;
            return;
        }

        if (!_request.WantsInventory)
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

        if (Stage == RecoveryStage.Review)
        {
            DecideCancel(survivors);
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
                $"Node {alive} was named as lost earlier, but it responds. 'replication doctor' says what to do.");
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

    private void DecideCancel(Survivors survivors)
    {
        IsNeedless = HasEnded = !survivors.Nodes.Values.Any(node => node.Progress.IsUnfinished);
        if (IsNeedless)
        {
            return;
        }

        // Release 0.4 held replicas without saving that it had.
        if (survivors.FindHolder() is { IsNone: false } holder)
        {
            throw RecoveryPlanner.Refusal(RecoveryPlanner.TooLateToCancel(holder));
        }

        Admitted = [.. survivors.Lost.Except(survivors.Placement.LostNodes).Except(survivors.LastPlan?.Lost ?? [])];
        Begin(_request with { Stage = RecoveryStage.Revoke, Number = survivors.NextNumber, Lost = survivors.Lost });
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
