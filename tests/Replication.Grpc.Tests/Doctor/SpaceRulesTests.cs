using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Tests.Doctor;

public sealed class SpaceRulesTests
{
    private const long MiB = 1 << 20;
    private readonly GroupReport _group = new()
    {
        Status = new() { Group = "kv", CommitIndex = 9 },
        Members = new() { Members = { Enumerable.Range(1, 3).Select(Voter) } },
        CommitRule = "a majority",
        CopyBytes = 500 * MiB,
        AllowsDroppingTables = true,
    };

    [Fact]
    public void A_node_without_room_for_a_second_copy_gets_a_warning_beforehand()
    {
        Assert.Empty(SpaceRules.Check(WithRoom(500)));
        Assert.Matches("must first delete", Assert.Single(SpaceRules.Check(WithRoom(400))).Evidence);

        _group.Members.Members[1].Role = Member.Types.Role.Witness;
        Assert.Matches("cannot catch up", Assert.Single(SpaceRules.Check(WithRoom(400))).Evidence);

        _group.Members.Members.RemoveAt(0);
        Assert.Empty(SpaceRules.Check(WithRoom(400)));
    }

    [Theory]
    [InlineData(600, "at least 200.* bring all other members back")]
    [InlineData(950, "at least 550.* node replace 3")]
    public void A_stuck_member_is_told_what_it_lacks_and_not_to_wait(int stateMiB, string remedy)
    {
        _group.RefusedCopyBytes = stateMiB * MiB;

        Finding finding = Assert.Single(FindingsOfMember());

        Assert.Equal((FindingKind.CatchUpSpace, Severity.Critical), (finding.Kind, finding.Severity));
        Assert.Matches(remedy, finding.Remedy);
    }

    [Fact]
    public void Deleted_tables_are_not_blamed_on_the_disk()
    {
        (_group.HasDroppedTables, _group.Status.Damage) = (true, "no tables");

        Finding finding = Assert.Single(FindingsOfMember());

        Assert.Equal((FindingKind.CatchUpSpace, Severity.Warning), (finding.Kind, finding.Severity));
    }

    private static Member Voter(int id) => new() { NodeId = id, Role = Member.Types.Role.Voter };

    private IEnumerable<Finding> FindingsOfMember() =>
        GroupRules.Check(new GroupHealth(WithRoom(400), WithRoom(400), _group))
            .Where(finding => finding is { Nodes: [3], Kind: not FindingKind.UnreachableNode });

    private Survey WithRoom(long roomMiB) => new(
    [
        new SurveyedNode(3, "node3", NodeState.Reported)
        {
            ReceivedAt = DateTimeOffset.UnixEpoch,
            Report = new()
            {
                Flushes = new(),
                DiskReserveBytes = 256 * MiB,
                DiskAvailableBytes = (256 + roomMiB) * MiB,
                Groups = { _group },
            },
        },
    ]);
}
