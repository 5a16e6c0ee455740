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
        Expect("Failing", "^FailingBackup .*node 2: Denied$", New, New with { Error = "Denied" });
        Expect("On time", "^BackupSettings .*no backup schedule on node 2", New, null);
        Expect("On time", "^BackupSettings Node 2 has.* of node 1", Old, New with { KnownFor = TimeSpan.FromHours(1) });
    }

    [Fact]
    public void A_caller_who_sees_only_some_groups_gets_no_details() =>
        Assert.DoesNotMatch("secret", BackupHealth.ReportOf(New with { Error = "secret" }, showsError: false).Error);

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
