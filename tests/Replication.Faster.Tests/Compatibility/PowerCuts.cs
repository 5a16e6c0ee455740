using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Cuts the power of three nodes at once while they take released directories to the newest level.</summary>
/// <remarks>One run notes what a power loss would leave before each sync of any node. A new cluster then starts on
/// such images: by default on one for each kind of file, and with <c>POWER_CUTS=all</c> on all of them.</remarks>
/// <param name="store">The store that takes writes meanwhile.</param>
/// <param name="run">Starts the nodes on the given files, calls the action, and then checks the fixture's content
/// without the keys that start with <see cref="Prefix"/>.</param>
internal sealed class PowerCuts(string store, Func<Func<int, IFileSystem>, Func<ReplicaHost[], Task>, Task> run)
{
    public const string Prefix = "during/";

    private const int MaxWrites = 10;
    private const int WalCuts = 4;

    private static readonly PowerLoss[] Losses = [PowerLoss.Worst, new(SectorLoss.Torn, NameLoss.Any)];

    private readonly List<Cut> _cuts = [];
    private volatile int _acknowledged;

    public static bool AreAll => Environment.GetEnvironmentVariable("POWER_CUTS") == "all";

    /// <summary>Returns a summary of the cuts.</summary>
    public async Task<string> AssertNothingLostAsync(string root)
    {
        SimulatedDisk[] disks =
            [.. Enumerable.Range(1, 3).Select(id => CutDisks.Load(Path.Combine(root, $"node{id}")))];
        await run(new CutDisks(disks, path => Note(disks, path)).FilesOf, WriteOnTheWayAsync);
        Assert.Contains(_cuts, cut => cut.Step == "catalog-vote");

        Cut[] chosen = AreAll
            ? [.. _cuts]
            : [.. _cuts.GroupBy(cut => cut.Step).SelectMany(step => Spread([.. step]))];

        // The clusters mostly wait for elections.
        await Parallel.ForEachAsync(
            chosen, new ParallelOptions { MaxDegreeOfParallelism = 6 }, async (cut, _) => await RecoverAsync(cut));
        return $"{chosen.Length} of {_cuts.Count} cuts, at {string.Join(", ", chosen.CountBy(cut => cut.Step))}";
    }

    // In the middle, some nodes have taken the step and others have not. Most steps are entries of the WAL.
    private static IEnumerable<Cut> Spread(Cut[] step)
    {
        int count = step[0].Step == "wal/log." ? WalCuts : 1;
        return Enumerable.Range(1, count).Select(i => step[step.Length * i / (count + 1)]);
    }

    private void Note(SimulatedDisk[] disks, string path)
    {
        int number = _cuts.Count;
        string step = string.Join('/', path.Split('/').Where(part => part is not { Length: >= 16 } || !IsId(part)));
        _cuts.Add(new(
            number, string.Concat(step.Where(character => !char.IsAsciiDigit(character))), _acknowledged,
            [.. disks.Select((disk, node) => disk.ImageAfter(Losses[(number + node) % 2], (ulong)number))]));

        static bool IsId(string part) => part[..16].All(char.IsAsciiHexDigit);
    }

    private async Task WriteOnTheWayAsync(ReplicaHost[] hosts)
    {
        Task newest = NewestLevel.WaitAsync(hosts);
        do
        {
            await hosts[0].OpenStore(store).PutAsync($"{Prefix}{_acknowledged}", "acknowledged");
            _acknowledged++;
        }
        while (_acknowledged < MaxWrites && !await Wait.EndsWithinAsync(newest, milliseconds: 100));
        await newest;
    }

    private async Task RecoverAsync(Cut cut)
    {
        Exception? error = await Record.ExceptionAsync(() => run(new CutDisks(cut.Images).FilesOf, async hosts =>
        {
            await NewestLevel.WaitAsync(hosts);
            await hosts[1].OpenStore(store).PutAsync($"{Prefix}after", "acknowledged");
            string[] expected =
                [.. Enumerable.Range(0, cut.Acknowledged).Select(i => $"{Prefix}{i}"), $"{Prefix}after"];
            foreach (ReplicaHost host in hosts)
            {
                Assert.Empty(expected.Except(await host.OpenStore(store).EnumerateAsync(Prefix)
                    .Select(item => item.KeyAsString()).ToListAsync()));
            }
        }));
        Assert.True(error is null, $"After the cut at sync {cut.Number}, of {cut.Step}: {error}");
    }

    private sealed record Cut(int Number, string Step, int Acknowledged, SimulatedDisk[] Images);
}
