using System.Text;
using Replication.Geo;
using Replication.Simulation.Links;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Two simulated clusters of the newest level, without faults, for a script of an operator's commands.
/// </summary>
internal sealed class LinkScene(GeoWorld world)
{
    public const string Name = GeoWorld.Link;

    public GeoWorld World => world;

    public Site East => world.East;

    public Site West => world.West;

    public Site Arbiter => world.Sites[2];

    public (GeoRole East, GeoRole West) Roles => (East.State.Role, West.State.Role);

    /// <summary>Runs a script once the west follows the east, or merges with it.</summary>
    /// <remarks>A pool thread has no synchronization context.</remarks>
    public static Task Play(
        Action<LinkScene> script, FailoverMode mode = FailoverMode.Forced, int nodes = 1,
        SubjectKind subject = SubjectKind.Geo) => Task.Run(() =>
    {
        SimulationConfig config = GeoProfile.DrawMishaps(3) with
        {
            Subject = subject,
            Nodes = nodes,
            PaddingBytes = 0,
            ClockDriftPartsPerMillion = 50,
            CheckpointLogBytes = 1 << 20,
            LogBytesMax = 4 << 20,
            MaxHistoryBytes = 1 << 20,
        };
        LinkScene scene = new(new(new SimulationCase(config, FaultPlan.None), mode));
        scene.Wait(3);
        scene.Operate(scene.West, links => subject == SubjectKind.Mesh
            ? links.CreateActiveActiveAsync(
                new(Name, scene.East.Address, [new("", MergeType.Register)]) { Target = scene.West.Address })
            : links.CreateAsync(scene.World.Definition));
        scene.Wait(8);
        script(scene);
        Assert.Null(scene.World.Timeline.Violation);
    });

    public static LinkStatus StatusOf(Site site) => site.Leader!.Links.Status.Links[0];

    public void Wait(int seconds) => world.RunFor(seconds * 1_000);

    public void Cut(Site one, Site other) => world.Network.Cuts.AddRange([new(one, other), new(other, one)]);

    public void Reconnect() => world.Network.Cuts.Clear();

    public T Run<T>(Site site, Func<SiteNode, Task<T>> work)
    {
        Assert.True(world.RunFor(20_000, () => site.Leader is not null), $"{site.Name} has no leader.");
        (SiteNode node, Task<T>? call) = (site.Leader!, null);
        _ = world.RunAsync(node.Process, async () =>
            await ((Task)(call = work(node))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing));
        Assert.True(world.RunFor(60_000, () => call?.IsCompleted == true), $"{world.Timeline.Violation} {site}");
        return call!.GetAwaiter().GetResult();
    }

    public T Ask<T>(Site site, Func<GroupLinks, Task<T>> command) => Run(site, node => command(node.Links.Operator));

    public void Operate(Site site, Func<GroupLinks, Task> command) => Ask(site, async links =>
    {
        await command(links);
        return true;
    });

    /// <summary>Puts each key of a store, or appends it to a log, and requires it to be committed.</summary>
    public void Write(Site site, params string[] keys) =>
        Assert.All(keys, key => Assert.Equal(WriteOutcome.Committed, TryWrite(site, key).Outcome));

    public (WriteOutcome Outcome, RejectReason Reason) TryWrite(Site site, string key, bool isGeoAcked = false) => Run(
        site, async node =>
        {
            WriteDurability durability = isGeoAcked ? WriteDurability.GeoAcked(Name) : default;
            if (node.IsStore)
            {
                TransactionResult put = await node.Store.TryCommitAsync(
                    new KeyValueTransaction().Then(TxnOperation.Put(key, "")), new() { Durability = durability });
                return (put.Outcome, put.Reason);
            }

            var append = await node.Log.WithDurability(durability).TryAppendAsync(Encoding.UTF8.GetBytes(key));
            return (append.Outcome, append.Reason);
        });

    /// <summary>Lists a store's keys or a log's records, separated by spaces.</summary>
    public string Read(Site site) => string.Join(' ', Run(site, async node => node.IsStore
        ? (await node.Store.ReadRangeAsync(new(KeyRange.All), ReadConsistency.ConsistentPrefix)).Items
            .Select(item => Text(item.Key)).ToList()
        : await node.Log.ReadAsync(1, ReadConsistency.ConsistentPrefix).Select(record => Text(record.Value))
            .ToListAsync()));

    /// <summary>Lists a report in the same way.</summary>
    public string Read(Site site, DivergenceReport? report) => string.Join(' ', Ask(site, links => links
        .ReadDivergenceAsync(report!.Id).Select(change => Text(change.Key.IsEmpty ? change.Value : change.Key))
        .ToListAsync().AsTask()));

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
