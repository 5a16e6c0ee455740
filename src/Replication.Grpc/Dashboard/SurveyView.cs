using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using MemberRole = Replication.Grpc.Api.V1.Member.Types.Role;

namespace Replication.Grpc.Dashboard;

/// <summary>Rates the nodes, groups and links of a survey.</summary>
internal static class SurveyView
{
    private const long LaggingEntries = 10_000;
    private const long LaggingRecords = 100_000;
    private const long SilenceMs = 10_000;
    private const long HighRpoMs = 30_000;

    public static DashboardState Of(Survey survey, int self)
    {
        NodeView[] nodes = [.. survey.Nodes.Select(node => ViewOf(node, self, survey))];
        HashSet<int> up = [.. nodes.Where(node => node.Health != Condition.Critical).Select(node => node.Id)];
        var placed = survey.Placement.Groups.ToLookup(group => group.Group);
        var sizes = survey.Groups.CountBy(Survey.StoreOf).ToDictionary();
        return new($"Node {self}")
        {
            ClusterId = IdOf(survey.Find(self)?.Report?.ClusterId),
            Nodes = nodes,
            Groups =
            [
                .. survey.Groups.Select(
                    group => WithPlacement(ViewOf(group, up, IsUnreported(survey, group)), group, survey, placed)),
            ],
            Links =
            [
                .. survey.Groups.SelectMany(group => group.Links, ViewOf)
                    .GroupBy(link => (link.Group, link.Name)).Select(same => Check(same, sizes[same.Key.Group])),
            ],
            Consumers =
            [
                .. survey.Groups.SelectMany(group => group.Log?.Consumers ?? [], ViewOf)
                    .GroupBy(consumer => (consumer.Group, consumer.Name)).Select(Sum)
                    .Select(consumer => Check(consumer, survey)),
            ],
            Work = WorkView.Of(survey, survey.Find(self)?.Report?.UnixTimeMs ?? 0),
            Standby = StandbyView.Of(survey),
            Backup = BackupView.Of(survey),
        };
    }

    public static string NameOf(MemberRole role) => role switch
    {
        MemberRole.Learner => "learner",
        MemberRole.Witness => "witness",
        _ => "voter",
    };

    public static string? NameOf(LinkRole role) => role switch
    {
        LinkRole.Primary => "primary",
        LinkRole.Standby => "standby",
        LinkRole.Draining => "draining",
        LinkRole.Fenced => "fenced",
        _ => null,
    };

    private static Guid? IdOf(string? text) => Guid.TryParse(text, out Guid id) && id != Guid.Empty ? id : null;

    // A node that refuses to report is running.
    private static NodeView ViewOf(SurveyedNode node, int self, Survey survey)
    {
        (Condition health, string status, string? error) =
            survey.IsDown(node.Id) ? (Condition.Critical, "Unreachable", node.Error)
            : node.State == NodeState.Unreachable ? (Condition.Idle, "Not reported", node.Error)
            : node.Report is { Fault.Length: > 0 } ? (Condition.Critical, "Failed", node.Report.Fault)
            : (Condition.Ok, "Up", node.Error);
        return new(node.Id, health, status)
        {
            IsSelf = node.Id == self,
            Placement = survey.Placement.Nodes.Where(listed => listed.Id.Value == node.Id)
                .Select(listed => listed.IsDraining ? "draining" : "active").FirstOrDefault(),
            Address = node.Address,
            Region = node.Region is "" ? null : node.Region,
            Version = node.Report?.Version,
            Uptime = node.Report?.UptimeMs / 1000,
            Error = error,
        };
    }

    // A member that knows no leader cannot serve, whatever the others know.
    private static bool IsUnreported(Survey survey, GroupReport group) => survey.IsUnchecked(group)
        && !group.Members.Members.Any(member => survey.Find(member.NodeId)?.Group(group.Status.Group) is not null);

    private static GroupView ViewOf(GroupReport group, HashSet<int> up, bool isUnreported)
    {
        // The leader knows best who follows it. Without its report, a node counts if it responded to the survey.
        bool IsActive(Member member) => PeerOf(group, member)?.IsActive ?? up.Contains(member.NodeId);
        bool hasQuorum = HasMajority(group.Members.Members, IsActive) && HasMajority(group.Members.Outgoing, IsActive);
        int? leader = hasQuorum && group.Status.Leader is { NodeId: > 0 } known ? known.NodeId : null;
        ReplicaView[] replicas =
            [.. Survey.MembersOf(group).Select(member => ViewOf(group, member, leader, IsActive(member)))];
        (Condition health, string status) = isUnreported ? (Condition.Idle, "Not reported")
            : replicas.Length == 0 ? (Condition.Warning, "Joining")
            : !hasQuorum ? (Condition.Critical, "No quorum")
            : leader is null ? (Condition.Critical, "No leader")
            : replicas.Max(replica => replica.Health) switch
            {
                Condition.Critical => (Condition.Warning, "Degraded"),
                Condition.Warning => (Condition.Warning, "Lagging"),
                _ => (Condition.Ok, "Healthy"),
            };
        return new(group.Status.Group, health, status, replicas)
        {
            Kind = group.Kind switch
            {
                GroupReport.Types.Kind.Store => "store",
                GroupReport.Types.Kind.Log => "log",
                GroupReport.Types.Kind.StateMachine => "state machine",
                _ => null,
            },
            GeoRole = group.IsActiveActive ? "active-active" : group.Links.Count > 0 ? NameOf(group.GeoRole) : null,
            Leader = leader,
            Term = group.Status.Term,
            CommitIndex = group.Status.CommitIndex,
            KeyCount = group.HasKeyCount ? group.KeyCount : null,
            DataBytes = group.HasDataBytes ? group.DataBytes : group.Log?.SizeBytes,
        };
    }

    private static ReplicaView ViewOf(GroupReport group, Member member, int? leader, bool isActive)
    {
        if (Survey.IsArriving(group, member))
        {
            return new(member.NodeId, NameOf(member.Role), Condition.Idle, null);
        }

        // A new leader assumes that a peer has nothing until it hears from it.
        PeerReport? peer = PeerOf(group, member);
        long? lag = peer is { MatchIndex: > 0 } ? Math.Max(0, group.Status.CommitIndex - peer.MatchIndex) : null;
        string role = member.NodeId == leader ? "leader"
            : member.Role is MemberRole.Learner or MemberRole.Witness ? NameOf(member.Role)
            : "follower";
        Condition health = !isActive ? Condition.Critical
            : peer?.NeedsSnapshot == true || lag >= LaggingEntries ? Condition.Warning
            : Condition.Ok;
        return new(member.NodeId, role, health, lag);
    }

    private static LinkView ViewOf(GroupReport group, LinkReport link)
    {
        (Condition health, string status) = group.GeoRole == LinkRole.Fenced ? (Condition.Critical, "Fenced")
            : link.Error.Length > 0 ? (Condition.Critical, "Failing")
            : link.IsPaused ? (Condition.Warning, "Paused")
            : !link.HasSinceContactMs || link.SinceContactMs > SilenceMs ? (Condition.Warning, "No contact")
            : link.PeerRole == LinkRole.Fenced ? (Condition.Warning, "Peer fenced")
            : group.GeoRole == LinkRole.Draining ? (Condition.Warning, "Switching")
            : group.IsSeeding ? (Condition.Warning, "Seeding")
            : link is { IsWhole: true, HasRpoMs: false } ? (Condition.Warning, "RPO unknown")
            : link.RpoMs > HighRpoMs ? (Condition.Warning, "Behind")
            : (Condition.Ok, "Replicating");
        string direction = group.IsActiveActive ? "both" : (group.GeoRole, link.PeerRole) switch
        {
            (LinkRole.Primary or LinkRole.Draining, LinkRole.Standby or LinkRole.Unspecified) => "out",
            (LinkRole.Standby, LinkRole.Primary or LinkRole.Draining) => "in",
            (LinkRole.Standby, LinkRole.Unspecified) when group.Links.Count == 1 => "in",
            _ => "none",
        };
        return new(Survey.StoreOf(group), link.Name, health, status, direction, link.PeerEndpoints)
        {
            PeerId = IdOf(link.PeerClusterId),
            IsManaged = link.IsManaged,
            Lag = link.HasLag ? link.Lag : null,
            Rpo = link.HasRpoMs ? link.RpoMs / 1000.0 : null,
            SinceContact = link.HasSinceContactMs ? link.SinceContactMs / 1000.0 : null,
            Error = link.Error is "" ? null : link.Error,
        };
    }

    private static ConsumerView ViewOf(GroupReport group, LogConsumerStatus consumer)
    {
        string? instance = consumer.ActiveInstance is "" ? null : consumer.ActiveInstance;
        long position = consumer.Cursor.Position;
        (Condition health, string status) = position + 1 < group.Log.FirstPosition ? (Condition.Critical, "Trimmed")
            : consumer.Lag >= LaggingRecords ? (Condition.Warning, "Lagging")
            : instance is null ? (Condition.Idle, "Inactive")
            : (Condition.Ok, "Active");
        return new(Survey.StoreOf(group), consumer.Name, health, status, position, consumer.Lag, instance);
    }

    private static GroupView WithPlacement(
        GroupView view, GroupReport group, Survey survey, ILookup<string, GroupPlacement> byName)
    {
        if (!group.Members.Placed)
        {
            return view;
        }

        ClusterPlacement placement = survey.Placement;
        MoveInfo? move = placement.Moves.FirstOrDefault(each => each.Group == view.Name);
        GroupPlacement? placed = byName[view.Name].FirstOrDefault();

        // A group that is on every node of a small cluster is as healthy as an unplaced one.
        int possible = Math.Min(placed?.Replicas ?? 0, placement.Nodes.Count(node => !node.Member.IsWitness));
        (Condition health, string status) =
            view.Replicas.Count == 0 ? (Condition.Critical, "No replica")
            : view.Health != Condition.Ok ? (view.Health, view.Status)
            : move?.Obstacle is not null ? (Condition.Warning, "Move stuck")
            : placed?.Nodes.Count < possible ? (Condition.Warning, "Under-replicated")
            : (Condition.Ok, move is null ? view.Status : "Moving");
        string store = Survey.StoreOf(group);
        return view with { Health = health, Status = status, Store = store == view.Name ? null : store };
    }

    private static LinkView Check(IGrouping<(string, string), LinkView> links, int partitions)
    {
        LinkView sum = Sum(links);
        int alike = links.Count(link => link.Direction == sum.Direction);
        return alike == partitions ? sum : sum with
        {
            Health = sum.Health == Condition.Critical ? sum.Health : Condition.Warning,
            Status = $"{sum.Status}: {alike} of {partitions}",
            Lag = null,
            Rpo = null,
        };
    }

    // The lag omits the partitions that no node reported.
    private static ConsumerView Check(ConsumerView consumer, Survey survey) => consumer.Health < Condition.Warning
        && survey.Groups.Any(group => group is { Kind: GroupReport.Types.Kind.Unspecified, Members.Placed: true }
            && Survey.StoreOf(group) == consumer.Group)
        ? consumer with { Health = Condition.Warning, Status = "Incomplete" }
        : consumer;

    // The partitions of a store share one row. One unknown value could be the highest.
    private static LinkView Sum(IGrouping<(string, string), LinkView> links) => links.MaxBy(link => link.Health)! with
    {
        Lag = links.Any(link => link.Lag is null) ? null : links.Sum(link => link.Lag),
        Rpo = links.Any(link => link.Rpo is null) ? null : links.Max(link => link.Rpo),
    };

    private static ConsumerView Sum(IGrouping<(string, string), ConsumerView> partitions)
    {
        string[] instances = [.. partitions.Select(consumer => consumer.Instance).OfType<string>().Distinct()];
        return partitions.MaxBy(consumer => consumer.Health)! with
        {
            Position = partitions.Skip(1).Any() ? null : partitions.First().Position,
            Lag = partitions.Sum(consumer => consumer.Lag),
            Instance = instances.Length > 1 ? $"{instances.Length} instances" : instances.FirstOrDefault(),
        };
    }

    private static PeerReport? PeerOf(GroupReport group, Member member) =>
        group.Peers.FirstOrDefault(peer => peer.NodeId == member.NodeId);

    private static bool HasMajority(IEnumerable<Member> members, Func<Member, bool> isActive)
    {
        Member[] voters = [.. members.Where(member => member.Role != MemberRole.Learner)];
        return voters.Length == 0 || voters.Count(isActive) > voters.Length / 2;
    }
}
