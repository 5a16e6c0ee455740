using System.Collections.Immutable;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Groups;
using Replication.Groups.Recovering;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Cluster.Recovery;

/// <summary>A survivor's part in one stage. Every step may be repeated, also after a crash.</summary>
internal sealed class StageWork(RecoveryAgent agent, StageRequest request)
{
    private const int ProbeIntervals = 2;

    private readonly HashSet<GroupId> _held = [.. request.Held];
    private readonly Dictionary<GroupId, Attempt> _attempts = [];
    private readonly TimeSpan _startedAt = agent.Clock;
    private Dictionary<GroupId, GroupPlan>? _planned;

    public StageRequest Request => request;

    /// <summary>Gets or sets when the request last arrived.</summary>
    public TimeSpan AskedAt { get; set; }

    /// <summary>Gets or sets a node that has answered a probe.</summary>
    public NodeId Responder { get; set; }

    private IRecoveryNode Node => agent.Node;

    // Each attempt checks them again, because they may have returned since an interrupted one.
    private ImmutableSortedSet<NodeId> Suspects => request.Lost.Union(Node.Progress.Refused).Except(agent.GivenUp);

    public StageReply Step()
    {
        if (FindRefusal() is { } refusal)
        {
            return Refuse(refusal);
        }

        if ((request.FollowsPlan || request.Stage == RecoveryStage.Lift) && !Node.Progress.IsUnfinished)
        {
            return Reply(StageOutcome.Done);
        }

        SaveProgress();
        if (request.Stage == RecoveryStage.Survey && Suspects is { IsEmpty: false } suspects
            && agent.Clock < _startedAt + (ProbeIntervals * agent.Interval))
        {
            Probe(suspects);
            return Reply(StageOutcome.Working);
        }

        IReadOnlyList<GroupRecord> replicas = request.WantsInventory || request.FollowsPlan ? Node.Replicas : [];
        string? waiting = null;
        foreach (GroupRecord record in replicas)
        {
            waiting = Advance(record) ? waiting : record.Name;
        }

        return waiting is not null ? Reply(StageOutcome.Working) with { Detail = waiting }
            : !request.WantsInventory ? Reply(StageOutcome.Done)
            : Reply(StageOutcome.Done) with { Inventory = TakeInventory(replicas) };
    }

    public StageReply Refuse(string reason) => Reply(StageOutcome.Refused) with { Detail = reason };

    private StageReply Reply(StageOutcome outcome) => new(request.Run, request.Round, outcome);

    // A node that is refused, or that refuses this one, gets no probe. It shows itself in the handshake.
    private void Probe(ImmutableSortedSet<NodeId> suspects)
    {
        agent.Send(suspects, new LifeProbe(request.Run, IsReply: false));
        foreach (NodeId node in suspects)
        {
            (Node.Transport as IRedialingTransport)?.Redial(node);
        }
    }

    private NodeId FindResponder() => !Responder.IsNone || request.Stage > RecoveryStage.Fence ? Responder
        : Suspects.FirstOrDefault(node => agent.Contacts.HasRunSince(node, agent.SurveyedAt));

    private string? FindRefusal()
    {
        RecoveryProgress own = Node.Progress;
        if ((request.Lost.Contains(Node.Id) ? Node.Id : FindResponder()) is { IsNone: false } alive)
        {
            return $"Node {alive} is named as lost, but it responds. " + (
                !own.Refused.Contains(alive) ? "Leave it out, or stop it for good."
                : own.IsPastCancel ? "The recovery can no longer be cancelled, so stop that node for good."
                : "To keep it and its writes, run 'replication recover --cancel'. Otherwise stop it for good.");
        }

        if (request.IsCancel && own.IsPastCancel)
        {
            return RecoveryPlanner.TooLateToCancel(Node.Id);
        }

        // Only one run can fence all survivors under a number, so each number has at most one plan.
        bool isOwner = request.Number == own.Number && request.Run == own.Owner;
        bool isCurrent = request.Stage switch
        {
            RecoveryStage.Survey or RecoveryStage.Review => true,
            <= RecoveryStage.Hold or RecoveryStage.Revoke => request.Number > own.Number || isOwner,
            RecoveryStage.Lift => isOwner,
            RecoveryStage.Prepare => request.Number == own.Number && request.Plan?.Number == own.Number,
            _ => request.Number == own.Number && own.Plan?.Number == own.Number,
        };
        if (!isCurrent)
        {
            return $"Node {Node.Id} has joined another recovery. Run one at a time.";
        }

        // The node may have restarted with another version of the application since the plan was made.
        return request.Stage is RecoveryStage.Continue or RecoveryStage.Rebuild && Node.Dormant is [_, ..] dormant
            && own.Plan!.Groups.FirstOrDefault(each => !each.Source.IsNone && dormant.Contains(each.Id)) is { } planned
                ? RecoveryPlanner.LacksCode(Node.Id, planned.Name)
                : null;
    }

    private void SaveProgress()
    {
        RecoveryProgress own = Node.Progress;
        if (request.Stage is RecoveryStage.Fence or RecoveryStage.Hold or RecoveryStage.Revoke)
        {
            Join(own);
        }
        else if (request.Stage == RecoveryStage.Lift)
        {
            string admitted = string.Join(", ", agent.Named);
            Node.Save(own with { Finished = request.Number, Refused = agent.GivenUp });
            agent.Logger.RecoveryCancelled(admitted);
        }
        else if (request.Stage == RecoveryStage.Prepare && own.Plan?.Number != request.Number)
        {
            Node.Save(own with { Plan = request.Plan, Final = [.. own.ListFinal()] });
            agent.Logger.PlanSaved(request.Plan!);
        }
        else if (request.Stage == RecoveryStage.Finish)
        {
            Node.Save(own with { Finished = request.Number });
            agent.Logger.RecoveryFinished(request.Number);
        }
    }

    private void Join(RecoveryProgress own)
    {
        // A survivor that is named as lost now may have begun to hold, and a cancel could not ask it.
        bool losesSurvivor =
            request.Stage == RecoveryStage.Fence && own.IsUnfinished && !request.Lost.IsSubsetOf(own.Refused);
        bool becomesFinal = (request.Stage == RecoveryStage.Hold || losesSurvivor)
            && !own.Final.Exists(each => each.Number == request.Number);
        bool isNew = request.Number > own.Number;
        if (isNew || becomesFinal)
        {
            Node.Save(own with
            {
                Number = request.Number,
                Owner = request.Run,
                Refused = own.Refused.Union(request.Lost),
                Final = becomesFinal ? own.Final.Add(new(request.Number, request.Lost, Cuts: null)) : own.Final,
            });
        }

        if (isNew && !request.IsCancel)
        {
            agent.Logger.NodesRefused(request.Number, string.Join(", ", request.Lost));
        }
    }

    // Returns whether the replica has completed the stage.
    private bool Advance(GroupRecord record)
    {
        if (_attempts.GetValueOrDefault(record.Id)?.Call is { } last && (!last.HasEnded || last.IsDone))
        {
            return last is { HasEnded: true, IsDone: true };
        }

        Attempt attempt = new();
        Func<ReplicaGroup, bool>? step =
            request.WantsInventory ? replica => Inspect(replica, record, attempt) : FindStep(record);
        if (step is not null)
        {
            _attempts[record.Id] = attempt;
            attempt.Call = new ReplicaCall(step);
            Node.Post(record.Id, attempt.Call);
        }

        return step is null;
    }

    private bool Inspect(ReplicaGroup replica, GroupRecord record, Attempt attempt)
    {
        bool isStill = request.Stage != RecoveryStage.Hold || !_held.Contains(record.Id)
            || (replica.Recovery.Hold(request.Number)
                && (!record.IsCatalog || replica.AppliedId.Index == replica.Raft.CommitIndex));
        attempt.Facts = replica.Recovery.Describe(record, request.Lost);
        return isStill;
    }

    private Func<ReplicaGroup, bool>? FindStep(GroupRecord record)
    {
        RecoveryPlan plan = Node.Progress.Plan!;
        if (request.Stage == RecoveryStage.Rebuild && record.IsCatalog && plan.CatalogNodes.Contains(Node.Id)
            && Node.Applied.Placement.LastRecovery < plan.Number)
        {
            return replica =>
            {
                replica.Recovery.Propose(
                    (byte[])[.. CommandEnvelope.Plain, .. CatalogMachine.CommandOf([plan.ToRecord()])]);
                return false;
            };
        }

        _planned ??= plan.Groups.Where(each => !each.Source.IsNone).ToDictionary(each => each.Id);
        if (!_planned.TryGetValue(record.Id, out GroupPlan? group))
        {
            return null;
        }

        switch (request.Stage)
        {
            case RecoveryStage.Prepare:
                return replica =>
                    !replica.IsWitness || replica.Recovery.RestartWitness(plan.Number, group.Kept, group.Target);
            case RecoveryStage.Continue when group.Source == Node.Id:
                return replica => replica.Recovery.Continue(plan.Number, group.Kept, group.Command, group.FirstMembers);
            case RecoveryStage.Rebuild when group.Source == Node.Id:
                return replica =>
                    replica.Recovery.Promote(group.Target, ReplicaRecovery.EndOf(plan.Number, group.Kept));
            case RecoveryStage.Rebuild when group.IsPlaced:
                Node.Free(group.Name, plan.PlaceOf(group));
                return _ => false;
            default:
                return null;
        }
    }

    private NodeInventory TakeInventory(IReadOnlyList<GroupRecord> replicas)
    {
        int applied = Node.Applied.State.Changes.Count;
        (CatalogState catalog, PlacementState placement) = Node.Known;
        return new NodeInventory(
            Node.Progress, [.. replicas.Select(record => _attempts[record.Id].Facts!)], Node.Freed, Node.Dormant,
            applied, [.. catalog.Changes.Skip(request.KnownChanges)], placement);
    }

    private sealed class Attempt
    {
        public ReplicaCall? Call { get; set; }

        public ReplicaFacts? Facts { get; set; }
    }
}
