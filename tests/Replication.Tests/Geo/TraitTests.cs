using Replication.Geo.State;
using Replication.Kv.Machine;

namespace Replication.Tests.Geo;

public sealed class TraitTests
{
    [Fact]
    public void Stored_command_kinds_keep_their_meaning()
    {
        Assert.Equal([2, 3, 4, 6, 7, 9, 10, 15, 16, 17, 18, 35, 40, 41], Kinds(traits => traits.IsWrite));
        Assert.Equal(
            [0, 1, 2, 3, 4, 5, 6, 7, 8, 15, 16, 17, 18, 28, 29, 30, 31], Kinds(traits => !traits.MayTakeLong));
        Assert.Equal(Enumerable.Range(0, 14), Kinds(traits => !traits.NeedsUpgrade));

        static IEnumerable<int> Kinds(Func<StoreCommandTraits, bool> has) =>
            Enumerable.Range(0, 256).Where(kind => has(StoreCommandTraits.Of((StoreCommandKind)kind)));
    }

    [Fact]
    public void Link_calls_keep_their_senders()
    {
        Assert.Equal([1], Calls(traits => traits.Sender == LinkSender.Anyone));
        Assert.Equal([0, .. Enumerable.Range(10, 15), 30, 31, 63, 72], Calls(traits => traits.AllowsPeer));
        Assert.Equal([30, 31, .. Enumerable.Range(40, 13), 60, 70, 71], Calls(traits => traits.IsAdministration));
        Assert.Equal([20, 21, 22, 23, 24, 50, 51, 52], Calls(traits => traits.IsMesh));
        Assert.Equal([17, 18, 24], Calls(traits => traits.IsStream));

        static IEnumerable<int> Calls(Func<LinkCallTraits, bool> has) =>
            Enum.GetValues<LinkCall>().Where(call => has(LinkCallTraits.Of(call))).Select(call => (int)call);
    }
}
