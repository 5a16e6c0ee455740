using System.Text.Json;
using Replication.Geo;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

public sealed class StandbyRulesTests
{
    private static readonly StandbyStatus Healthy = new(
        Guid.NewGuid(), GeoRole.Primary, 1, Groups(name => new(name, GroupKind.KeyValueStore, CopyState.Copied)
        {
            Rpo = TimeSpan.FromSeconds(1),
        }))
    {
        Peer = new([new("http://west:7001")]),
        SinceContact = TimeSpan.FromSeconds(1),
        Rpo = TimeSpan.FromSeconds(1),
        AcceptsWrites = true,
    };

    private static readonly StandbyStatus Failing = Healthy with
    {
        Groups = Groups(
            name => new(name, GroupKind.KeyValueStore, CopyState.Unprotected) { Problem = $"No '{name}'." }),
        UnprotectedOutboxes = [new("g1", "g2")],
        Problems = ["Something about 'g2'."],
        Excluded = ["g200"],
        Rpo = null,
    };

    [Fact]
    public void One_cause_gives_one_short_finding_for_any_number_of_groups()
    {
        Expect(Healthy, "Protected");
        Expect(
            Healthy with { Rpo = null, Groups = Groups(name => new(name, GroupKind.ReplicatedLog, CopyState.Copied)) },
            "RPO unknown", LaggingStandby);
        Expect(Healthy with { Role = null, Peer = null }, null);
        Expect(Failing with { Role = null, Peer = null }, null, StandbyProblem);
        Expect(Failing with { PeerRole = GeoRole.Fenced }, "Needs attention", StandbyProblem);
        Expect(Failing with { SinceContact = TimeSpan.FromMinutes(1) }, "No contact", UnreachableCluster);
        Expect(Failing with { SinceContact = null }, "No contact", UnreachableCluster);
        Expect(Failing with { Role = GeoRole.Fenced }, "Fenced", FencedCluster);
        Expect(Failing, "Needs attention", StandbyProblem, UnprotectedGroup, FindingKind.UnprotectedOutbox);
        Expect(
            Healthy with { Groups = Groups(name => new(name, GroupKind.ReplicatedLog, CopyState.Copying)) },
            "Partly protected", LaggingStandby);
        Expect(
            Healthy with { Groups = Groups(name => new(name, GroupKind.ReplicatedLog, CopyState.Excluded)) },
            "Protected");
    }

    [Fact]
    public void An_unknown_recovery_point_is_not_zero()
    {
        Survey survey = SurveyOf(Failing with { SinceContact = null }, _ => true);

        Assert.Null(StandbyView.Of(survey)!.Rpo);
        Assert.Matches("RPO is unknown", StandbyRules.Check(survey, survey, _ => true).Single().Evidence);
    }

    [Fact]
    public void A_viewer_learns_no_name_of_another_group()
    {
        string report = Protection.Of(SurveyOf(Failing, name => name == "g1"))!.ToString();
        StandbyView view = StandbyView.Of(SurveyOf(Failing, _ => true))!.Where(name => name == "g1", false);
        string page = JsonSerializer.Serialize(new("") { Standby = view }, DashboardJson.Web.DashboardState);

        Assert.All([report, page], text => Assert.Matches("\"g1\"", text));
        Assert.All([report, page], text => Assert.DoesNotMatch(@"g(?!1\b)\d", text));
    }

    [Theory]
    [InlineData("orders", "orders")]
    [InlineData("a; reboot", "NAME")]
    [InlineData("--all", "NAME")]
    [InlineData("a,b", "NAME")]
    public void A_remedy_has_only_names_that_are_safe_to_paste(string name, string argument)
    {
        GroupCopy group = new(name, GroupKind.ReplicatedLog, CopyState.Unprotected);
        Survey survey = SurveyOf(Healthy with { Groups = [group] }, _ => true);

        Finding finding = Diagnosis.Of(survey, survey, [], [], [], TimeSpan.FromHours(1)).Only(UnprotectedGroup);

        Assert.EndsWith($"--exclude {argument}'.", finding.Remedy, StringComparison.Ordinal);
    }

    private static GroupCopy[] Groups(Func<string, GroupCopy> create) =>
        [.. Enumerable.Range(0, 200).Select(number => create($"g{number}"))];

    private static Survey SurveyOf(StandbyStatus status, Func<string, bool> isVisible) => new(
    [
        new(1, "", NodeState.Reported)
        {
            Report = new()
            {
                NodeId = 1,
                Flushes = new(),
                Protection = ProtectionReporter.Describe(status, isCurrent: true, isVisible),
            },
        },
    ]);

    private static void Expect(StandbyStatus status, string? rating, params FindingKind[] kinds)
    {
        Survey survey = SurveyOf(status, _ => true);
        Finding[] findings = [.. StandbyRules.Check(survey, survey, _ => true)];

        Assert.Equal(rating, StandbyView.Of(survey)?.Status);
        Assert.Equal(kinds, findings.Select(finding => finding.Kind));
        Assert.All(findings, finding => Assert.InRange(finding.Evidence.Length, 1, 300));
        Assert.All(findings, finding => Assert.Matches("'replication standby ", finding.Remedy));
    }
}
