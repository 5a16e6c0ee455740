using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Tests.Doctor;

public sealed class QuotaRulesTests
{
    [Fact]
    public void Growing_keys_are_forecast_only_for_the_member_that_has_a_quota()
    {
        Finding finding = Assert.Single(QuotaRules.Check(SurveyAt(10), SurveyAt(20), TimeSpan.FromHours(1)));

        Assert.Equal((FindingKind.MemoryQuota, 2), (finding.Kind, Assert.Single(finding.Nodes)));
        Assert.Matches("/s it rejects writes in .* 'kv' grows fastest", finding.Evidence);
    }

    private static Survey SurveyAt(int seconds)
    {
        GroupReport group = new()
        {
            Status = new() { Group = "kv" },
            Members = new() { Members = { new Member { NodeId = 1 }, new Member { NodeId = 2 } } },
            IndexBytes = seconds << 20,
        };
        return new([Node(1, 0, long.MaxValue), Node(2, group.IndexBytes, 1 << 30)]);

        SurveyedNode Node(int id, long used, long quota) => new(id, $"node{id}", NodeState.Reported)
        {
            ReceivedAt = DateTimeOffset.UnixEpoch.AddSeconds(seconds),
            Report = new() { UptimeMs = seconds * 1000, IndexBytes = used, MaxIndexBytes = quota, Groups = { group } },
        };
    }
}
