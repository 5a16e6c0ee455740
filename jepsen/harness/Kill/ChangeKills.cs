using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Harness.Kill;

/// <summary>Changes the members once in each round, aims the kill at a phase of that, and counts the hits.</summary>
/// <remarks>Of six rounds the first removes a node, the second adds one, the others replace one.</remarks>
internal sealed class ChangeKills(NodeCluster cluster, SplitMix64 random)
{
    private const int HoldsMax = 5;
    private const int TransferMillisecondsMax = 300;
    private const int DeadMillisecondsMax = 1000;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan HoldPatience = TimeSpan.FromSeconds(2);
    private static readonly KillAim[] Aims = Enum.GetValues<KillAim>();
    private readonly List<AimedKill> _kills = [];

    /// <summary>Kills nodes.</summary>
    /// <returns>Whether writes were under way.</returns>
    public delegate Task<bool> Kill(IReadOnlyList<int> nodes);

    /// <summary>Gets the aims that no kill has hit so far.</summary>
    public IReadOnlyList<KillAim> Missed => [.. Aims.Where(aim => HitsOf(aim) == 0)];

    /// <summary>Gets the settings with which a new node needs a snapshot, and a second or so to receive it; and with
    /// which a silent node counts as answering for a second.</summary>
    public static string[] NodeOptions(KillOptions options) =>
    [
        "--checkpoint-log-bytes", "128KiB", "--log-bytes-max", "256MiB",
        "--election-timeout-min", "1s", "--election-timeout-max", "1500ms",
        "--snapshot-bytes-per-second-max", $"{Math.Max(64 << 10, (long)options.Keys * options.ValueBytes)}",

        // Snapshots include the history, which would take minutes at this rate.
        "--max-history-bytes", "64KiB",
    ];

    /// <summary>Makes the next change, with its kill. Before and after it all nodes run and vote.</summary>
    public async Task<AimedKill> RoundAsync(ClusterClient client, Kill kill)
    {
        KillAim aim = Aims[_kills.Count % Aims.Length];
        if (!await WithinAsync(Patience, client.AreLogsCompactedAsync))
        {
            throw new TimeoutException($"The logs were not compacted within {Patience.TotalSeconds} s.");
        }

        int? removed = aim == KillAim.Receiver ? null : Draw(cluster.NodeIds);
        int? added = aim == KillAim.JointLeader ? null : await cluster.StartNewAsync();
        MemberChange change = new(cluster, client, added, removed);
        bool isHit = aim is KillAim.JointLeader or KillAim.JointAll
            ? await KillInJointAsync(aim, change, client, kill)
            : await KillInSnapshotAsync(aim, change, kill);

        // Sometimes long enough for the others to go on without the dead.
        await Task.Delay(random.Next(0, DeadMillisecondsMax));
        await cluster.StartAllAsync();
        (bool wasMade, string? objection) = await change.FinishAsync(Patience);
        _kills.Add(new AimedKill(aim, $"{change}", isHit, wasMade, objection));
        return _kills[^1];
    }

    public override string ToString() =>
        $"kills that hit: {string.Join(", ", Aims.Select(aim => $"{aim} {HitsOf(aim)}"))}; "
        + $"{_kills.Count(kill => !kill.IsHit)} missed";

    private async Task<bool> KillInSnapshotAsync(KillAim aim, MemberChange change, Kill kill)
    {
        int receiver = change.Added!.Value;
        string file = aim == KillAim.Installer ? SnapshotFiles.Received : SnapshotFiles.Receiving;
        int delay = aim == KillAim.Installer ? 0 : random.Next(0, TransferMillisecondsMax);
        using CancellationTokenSource giveUp = new(Patience);
        Task asking = change.AskAsync(giveUp.Token);
        await WithinAsync(
            Patience, () => Task.FromResult(asking.IsCompleted || cluster.HasSnapshotFile(receiver, file)));
        await Task.Delay(delay);
        int? sender = SenderTo(receiver, change.Before);
        Task<bool> killing = kill(aim switch
        {
            KillAim.Sender => [sender ?? receiver],
            KillAim.TransferAll => cluster.NodeIds,
            _ => [receiver],
        });
        await giveUp.CancelAsync();
        await asking;

        // The file that is still there when the victim is dead is the proof.
        return await killing && cluster.HasSnapshotFile(receiver, file)
            && (aim != KillAim.Sender || sender is not null);
    }

    // A joint configuration lasts two commits. It is held: nodes that the new majority needs, and the old one doesn't,
    // stand still from just before it, when they still count as answering.
    private async Task<bool> KillInJointAsync(KillAim aim, MemberChange change, ClusterClient client, Kill kill)
    {
        await change.TeachAsync(Patience);
        for (int hold = 1; ; hold++)
        {
            int leader = await client.WaitForLeaderAsync(Patience);
            int staying = Draw([.. change.Before.Intersect(change.After).Where(node => node != leader)]);
            List<NodeProcess> held = [.. change.After.Except(change.Before).Append(staying).Select(n => cluster[n])];
            using CancellationTokenSource giveUp = new();
            held.ForEach(node => node.Pause());
            Task<bool> asking = change.AskAsync(giveUp.Token);
            bool isJoint = await WithinAsync(HoldPatience, async () =>
                await client.MembersAsync(leader) is { IsJoint: true } view && view.Leader == leader);
            bool isLast = isJoint || hold == HoldsMax;
            bool hadWrites = isLast && await kill(aim == KillAim.JointAll ? cluster.NodeIds : [leader]);
            await giveUp.CancelAsync();
            await asking;
            held.ForEach(node => node.Resume());
            if (isLast)
            {
                return isJoint && hadWrites;
            }

            // Those that stood still must be heard again.
            await Task.Delay(HoldPatience);
        }
    }

    private int? SenderTo(int receiver, IReadOnlyList<int> voters)
    {
        string? line = cluster[receiver].Log.Recent(int.MaxValue)
            .LastOrDefault(l => l.Contains("takes a snapshot", StringComparison.Ordinal));
        return voters.Cast<int?>().FirstOrDefault(
            voter => line?.EndsWith($"from member {voter}.", StringComparison.Ordinal) == true);
    }

    private int HitsOf(KillAim aim) => _kills.Count(kill => kill.Aim == aim && kill.IsHit);

    private int Draw(IReadOnlyList<int> nodes) => nodes[random.Next(0, nodes.Count)];

    private static async Task<bool> WithinAsync(TimeSpan timeout, Func<Task<bool>> isTrue)
    {
        long began = Stopwatch.GetTimestamp();
        while (!await isTrue())
        {
            if (Stopwatch.GetElapsedTime(began) > timeout)
            {
                return false;
            }

            await Task.Delay(1);
        }

        return true;
    }
}
