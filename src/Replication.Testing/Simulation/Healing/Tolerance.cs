using System.Numerics;
using Replication.Raft;
using Replication.Testing.Simulation.Invariants;

namespace Replication.Testing.Simulation.Healing;

/// <summary>Measures fault tolerance by trying every set of failures, not with the code that is tested.</summary>
internal static class Tolerance
{
    /// <summary>Tells which failures the members survived before a change and do not survive after it; null if none.
    /// </summary>
    /// <param name="before">The members before.</param>
    /// <param name="after">The members after.</param>
    /// <param name="rule">The commit rule.</param>
    /// <param name="isDown">The nodes that have failed already.</param>
    public static string? Loss(Membership before, Membership after, CopyRule rule, Func<int, bool> isDown)
    {
        int[] nodes = [.. before.Members.Concat(after.Members).Select(member => member.Id.Value).Distinct()];
        Func<int, bool>[] eachNode = [.. nodes.Select(node => (Func<int, bool>)(other => other == node))];
        (string Name, Func<int, bool> Holds)[] regions =
        [
            .. before.Members.Concat(after.Members).GroupBy(member => member.Region).Select(region =>
                (region.Key, (Func<int, bool>)(node => region.Any(member => member.Id.Value == node)))),
        ];
        Func<int, bool>[] eachRegion = [.. regions.Select(region => region.Holds)];
        return Tolerated(after, eachNode) < Tolerated(before, eachNode) ? "as many node failures"
            : Tolerated(after, eachRegion) < Tolerated(before, eachRegion) ? "as many region failures"
            : regions.Where(region => Survives(before, region.Holds) && !Survives(after, region.Holds))
                .Select(region => $"the loss of region '{region.Name}'").FirstOrDefault();

        bool Survives(Membership members, Func<int, bool> fails) =>
            Commits(members, rule, node => !fails(node) && !isDown(node));

        // One less than the fewest units whose failure stops the group.
        int Tolerated(Membership members, Func<int, bool>[] units) => Enumerable.Range(0, 1 << units.Length)
            .Where(set => !Survives(members, node => units.Where((_, at) => ((set >> at) & 1) == 1).Any(u => u(node))))
            .Min(set => BitOperations.PopCount((uint)set)) - 1;
    }

    public static bool Commits(Membership members, CopyRule rule, Func<int, bool> isUp) =>
        Quorum.IsHeldBy(members, isUp) && Quorum.HasCopies(members, rule.DataCopiesMin, isUp)
        && Quorum.HasRegions(members, rule, isUp);
}
