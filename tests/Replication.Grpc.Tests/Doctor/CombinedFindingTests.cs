using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>Findings and remedies that depend on the state of other nodes. Node 1 leads three voters.</summary>
public sealed class CombinedFindingTests
{
    private readonly NodeReport?[] _reports = [ReportOf(1), ReportOf(2), ReportOf(3)];

    [Theory]
    [InlineData(60_000L, 60_000, true)]
    [InlineData(900L, 60_000, false)]
    [InlineData(60_000L, 900, false)]
    [InlineData(null, 60_000, true)]
    [InlineData(null, 900, false)]
    public void A_connection_is_broken_only_if_that_outlasts_a_start(long? downMs, int targetUptimeMs, bool isBroken)
    {
        Disconnect(2, 3, downMs);
        Node(3).UptimeMs = targetUptimeMs;

        Assert.Equal(isBroken ? [BrokenConnection, NoFaultTolerance] : [], Examine().Findings.Select(f => f.Kind));
    }

    [Fact]
    public void A_node_is_restarted_only_while_the_others_can_do_without_it()
    {
        Node(1).HasOpenEtcdPort = true;
        Assert.StartsWith("Restart the node", RemedyOf(OpenEtcdPort), StringComparison.Ordinal);

        Disconnect(2, 3, 60_000);
        Assert.Matches("^Block the port.* Keep node 1 running", RemedyOf(OpenEtcdPort));
    }

    [Theory]
    [InlineData(2, "^Keep node 2 running")]
    [InlineData(3, "^Finish the rolling upgrade")]
    public void An_upgrade_continues_only_with_a_node_that_is_not_needed(int old, string remedy)
    {
        Node(old).Protocol--;
        Node(3).Groups[0].Status.Applied.Index = 1;

        Assert.Matches(remedy, RemedyOf(MixedVersions));
    }

    [Fact]
    public void A_node_of_a_release_before_0_5_is_named()
    {
        Node(1).Protocol = Node(2).Protocol = 7;
        Node(3).Groups[0].Status.Applied.Index = 1;

        Assert.Matches("refuses peers before 0.5. Stop nodes 1, 2,", RemedyOf(MixedVersions));
    }

    [Fact]
    public void A_restart_is_checked_against_groups_that_are_not_examined()
    {
        Node(2).HasOpenEtcdPort = true;
        _reports[2] = null;
        Survey survey = TakeSurvey();

        Diagnosis diagnosis = Diagnosis.Of(survey, survey, [], [], [], default);

        Assert.Contains("Keep node 2 running", diagnosis.Only(OpenEtcdPort).Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_that_would_not_start_again_is_not_restarted()
    {
        Node(1).Encryption = Node(3).Encryption = new();
        Node(2).UnusableFiles.Add(new StartupFileReport { Kind = "policy" });

        Assert.StartsWith("Keep node 2 running: a file", RemedyOf(MixedEncryption), StringComparison.Ordinal);
    }

    [Fact]
    public void A_key_that_cannot_be_rotated_is_reported()
    {
        Node(1).Encryption = Node(3).Encryption = new();
        Node(2).Encryption = new() { Problem = "The key service is down." };

        Assert.Matches("The key service is down.$", Examine().Only(StalledEncryption).Evidence);
    }

    [Fact]
    public void During_a_recovery_no_node_is_started_stopped_or_added_against_it()
    {
        _reports[1] = _reports[2] = null;
        (Node(1).Record.IsRecovering, Node(1).HasOpenEtcdPort) = (true, true);
        Node(1).Record.RefusedNodes.Add(2);

        Finding[] findings = [.. Examine().Findings.Where(finding => finding.Kind != UnfinishedRecovery)];

        Assert.Matches("^Do not start", findings.Single(finding => finding.Nodes is [2]).Remedy);
        Assert.Matches("^Unless the unfinished recovery", findings.Single(finding => finding.Nodes is [3]).Remedy);
        Assert.Equal(4, findings.Length);
        Assert.All(findings, finding => Assert.DoesNotMatch("'replication |Restart|Start the", finding.Remedy));
    }

    [Fact]
    public void A_node_that_a_recovery_gave_up_keeps_its_data()
    {
        Node(1).Record.LostNodes.Add(3);
        Node(1).Groups[0].Members.Members.RemoveAt(2);
        Node(3).HasOpenEtcdPort = true;

        Assert.Contains("Export what you need", RemedyOf(TwoClusters), StringComparison.Ordinal);
        Assert.Single(Examine().Findings);
    }

    [Fact]
    public void The_survivor_of_an_overridden_recovery_is_not_to_be_started()
    {
        _reports[2] = null;
        Node(1).Record.OverriddenNodes.Add(3);

        Assert.Matches("^Do not start the node.*node replace 3 ADDRESS", RemedyOf(UnreachableNode));
    }

    [Fact]
    public void Nodes_that_all_run_are_not_told_to_recover()
    {
        Array.ForEach(_reports, report => report!.Groups[0].Status.Leader = null);

        Assert.DoesNotContain("recover", RemedyOf(NoLeader), StringComparison.Ordinal);
    }

    [Fact]
    public void Without_a_majority_no_store_is_to_be_changed()
    {
        _reports[1] = _reports[2] = null;
        Node(1).Record.Conflicts.Add("other");

        Assert.Matches("^Save what you need[^.]*. Nodes, .* without a majority", RemedyOf(ConflictingGroup));
    }

    [Fact]
    public void A_dead_node_is_replaced_only_if_that_can_finish()
    {
        _reports[2] = null;
        Assert.EndsWith("node replace 3 ADDRESS'.", RemedyOf(UnreachableNode), StringComparison.Ordinal);

        GroupReport pinned = Node(1).Groups[0].Clone();
        pinned.Status = new() { Group = "pinned" };
        pinned.Members.Members.RemoveAt(1);
        Node(1).Groups.Add(pinned);
        Assert.EndsWith("recover --lost-nodes 3'.", RemedyOf(UnreachableNode), StringComparison.Ordinal);

        Node(1).Record.JoiningNodes.Add(3);
        Assert.EndsWith("node remove 3'.", RemedyOf(UnreachableNode), StringComparison.Ordinal);
    }

    private static NodeReport ReportOf(int id)
    {
        int[] ids = [1, 2, 3];
        IEnumerable<Member> voters = ids.Select(n => new Member { NodeId = n, Role = Member.Types.Role.Voter });
        GroupReport group = new()
        {
            Members = new() { Members = { voters } },
            Status = new()
            {
                Group = "kv",
                Role = id == 1 ? GroupStatus.Types.Role.Leader : GroupStatus.Types.Role.Follower,
                Leader = new() { NodeId = 1 },
                CommitIndex = 9,
                Applied = new() { Index = 9 },
            },
        };
        return new()
        {
            NodeId = id,
            Protocol = 9,
            UptimeMs = 60_000,
            MaxIndexBytes = long.MaxValue,
            Record = new() { Version = 1 },
            Members = { ids.Select(n => new MemberReport { NodeId = n }) },
            Groups = { group },
        };
    }

    private NodeReport Node(int id) => _reports[id - 1]!;

    // Release 0.4 reports no duration.
    private void Disconnect(int source, int target, long? milliseconds)
    {
        MemberReport view = Node(source).Members[target - 1];
        view.IsConnected = false;
        if (milliseconds is long duration)
        {
            view.DisconnectedMs = duration;
        }
    }

    private Survey TakeSurvey() => new([.. _reports.Select((report, at) =>
        report is null
            ? new SurveyedNode(at + 1, "", NodeState.Unreachable)
            : new SurveyedNode(at + 1, "", NodeState.Reported) { Report = report })]);

    private Diagnosis Examine()
    {
        Survey survey = TakeSurvey();
        GroupHealth[] groups = [.. survey.Groups.Select(view => new GroupHealth(survey, survey, view))];
        return Diagnosis.Of(survey, survey, groups, [], [], default);
    }

    private string RemedyOf(FindingKind kind) => Examine().Only(kind).Remedy;
}
