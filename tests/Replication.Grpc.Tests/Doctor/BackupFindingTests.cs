using Replication.Backup;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Tests.Doctor;

public sealed class BackupFindingTests
{
    private static readonly BackupScheduleStatus Never = new(null, TimeSpan.FromHours(2));
    private static readonly BackupScheduleStatus Old = Never with { Age = TimeSpan.FromHours(3), LastBackup = 4 };
    private static readonly BackupScheduleStatus New = Never with { Age = TimeSpan.FromHours(1), LastBackup = 5 };

    [Fact]
    public void The_doctor_and_the_dashboard_rate_the_schedule()
    {
        Expect(null, "^$", null, null);
        Expect("On time", "^$", Old, New, Never);
        Expect("No backup", "^OverdueBackup .*no node knows", Never, Never);
        Expect("Overdue", "^OverdueBackup .*number 4, is 3 h old", Never, Old);
        Expect("Separate lineage", "^BackupLineage Another", New with { IsSeparateLineage = true });
        Expect("Backups lost", "^LostBackup Backup 11 .*node 2", New, New with { LostBackup = 11 });
        Expect("Failing", "^FailingBackup .*node 2: Denied$", New, New with { Error = "Denied" });
        Expect("On time", "^BackupSettings .*no backup schedule on node 2", New, null);
        Expect("On time", "^BackupSettings Node 2 has.* of node 1", Old, New with { KnownFor = TimeSpan.FromHours(1) });
    }

    [Fact]
    public void A_caller_who_sees_only_some_groups_gets_no_details() =>
        Assert.DoesNotMatch("secret", BackupHealth.ReportOf(New with { Error = "secret" }, showsError: false).Error);

    [Theory]
    [InlineData(0, "")]
    [InlineData(1, "2,3")]
    [InlineData(3, "")]
    public void Plain_nodes_among_encrypted_ones_are_reported(int encrypted, string expected)
    {
        Survey survey = new([.. Enumerable.Range(1, 3).Select(id => new SurveyedNode(id, "", NodeState.Reported)
        {
            Report = new() { NodeId = id, Encryption = id <= encrypted ? new() : null },
        })]);

        Assert.Equal(expected, string.Join(',', NodeRules.Check(survey, survey, [])
            .Where(finding => finding.Kind == FindingKind.MixedEncryption).SelectMany(finding => finding.Nodes)));
    }

    private static void Expect(string? status, string findings, params BackupScheduleStatus?[] nodes)
    {
        GroupReport group = new() { Status = new() { Group = "kv" }, Members = new() };
        group.Members.Members.Add(
            nodes.Select((_, at) => new Member { NodeId = at + 1, Role = Member.Types.Role.Voter }));
        Survey survey = new([.. nodes.Select((node, at) => new SurveyedNode(at + 1, "", NodeState.Reported)
        {
            Report = new()
            {
                NodeId = at + 1,
                UptimeMs = TimeSpan.MillisecondsPerDay,
                Groups = { group },
                Backup = node is null ? null : BackupHealth.ReportOf(node, showsError: true),
            },
        })]);

        Assert.Equal(status, SurveyView.Of(survey, 1).Backup?.Status);
        Assert.Matches(findings, string.Concat(BackupRules.Check(survey).Select(f => $"{f.Kind} {f.Evidence}")));
    }
}
