using System.Diagnostics.Metrics;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Encrypting;
using Replication.Tests.StateMachines;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

/// <summary>Damage to the files that a start needs, other than tables.</summary>
[Trait("Size", "Large")]
public sealed class StartFileTests : RepairTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_single_node_starts_again_after_all_of_them_were_damaged(bool isEncrypted)
    {
        TestKeys? keys = isEncrypted ? new() : null;
        Configure = options => options.KeyWrapper = keys;
        Define = node => node.StateMachines.Add("x", new CountingMachine());
        await StartAsync(1);
        await UntilAsync(async () =>
            (await Node(1).StateMachine<CountingMachine>("x").TryProposeAsync(Value)).Outcome
                == WriteOutcome.Committed);
        ((HostedGroupClient)Node(1).FindGroup("x")!.Client).RequestCheckpoint();
        await UntilAsync(() => Node(1).Status("x").CheckpointId.Index.Value > 0);
        await PutAsync(1, "only in the log", Value);
        Assert.Equal(0, Node(1).Scrub.Count);

        string[] paths =
        [
            .. from folder in new[] { "", DirectoryLayout.Catalog, FolderOf("x"), FolderOf(Audit), DirectoryLayout.Log }
               from name in Disk(1).List(folder)
               where name is not ("lock" or "wal" or "groups" or "snapshots" or "catalog")
                   && Path.GetExtension(name) != ".tmp"
               select FilePath.Combine(folder, name),
        ];
        Array.ForEach(paths, path => Overwrite(1, path));
        await UntilAsync(() => Node(1).Fault is not null || !paths.Any(path => IsOverwritten(1, path)));
        Assert.Null(Node(1).Fault);
        await UntilAsync(() => Node(1).Scrub is { Count: > 3, DamagedFile: null });
        await StopAsync(1);
        await RestartAsync(1);

        await ServesAsync(1, "only in the log");
        Assert.Single(((CountingMachine)Node(1).FindGroup("x")!.Own!).Commands);
    }

    [Fact]
    public async Task A_leader_sends_a_snapshot_in_place_of_a_damaged_entry()
    {
        ScrubInterval = TimeSpan.Zero;
        Configure = options => options.EntryCacheBytesMax = 1 << 20;
        await StartAsync(3);
        await StopAsync(3);
        await PutAsync(1, "missed", Value);
        for (int i = 0; i < 4; i++)
        {
            await PutAsync(1, "filler", new byte[400 << 10]);
        }

        await ServesAsync(2, "missed");
        int leader = (await Cluster.LeaderAsync()).NodeId.Value;
        using (IFile file = Disk(leader).Open("wal/log.0", FileOpenMode.Existing))
        {
            byte[] bytes = new byte[file.Length];
            file.Read(0, bytes);
            file.Write(bytes.AsSpan().LastIndexOf(Value.Span), Garbage);
        }

        await RestartAsync(3);

        await ServesAsync(3, "missed");
        await UntilAsync(() => Node(leader).Scrub is { Count: > 0, DamagedFile: null });
        await StopAsync(leader);
        await RestartAsync(leader);
        await ServesAsync(leader, "missed");
    }

    [Fact]
    public async Task A_witness_repairs_its_files_and_votes_after_a_restart()
    {
        Configure = CatalogCluster.Configure;
        await StartAsync(3, witness: 3);
        await UntilAsync(() => Node(3).Status(Store).Raft.CommitIndex >= Node(1).Status(Store).Raft.CommitIndex);

        // After a restart, the entries are only on disk. A node cannot do without those that it has not applied yet.
        await StopAsync(3);
        await RestartAsync(3);
        await UntilAsync(() => Node(3).Groups.Select(Node(3).FindGroup).Append(Node(3).CatalogGroup)
            .All(group => group?.Client.Status is not { } status || status.AppliedId == status.Raft.LastLogId));
        Assert.Equal(0, Node(3).Scrub.Count);

        await OverwriteUntilRepairedAsync(3, "identity", "wal/state", "wal/log.0", $"{FolderOf(Store)}/manifest");
        var before = Node(3).Status(Store).Raft;
        await StopAsync(3);
        await RestartAsync(3);

        var after = Node(3).Status(Store).Raft;
        Assert.True(after.CurrentTerm >= before.CurrentTerm && after.LastLogId.Index >= before.CommitIndex);
        await ServesAsync(1);
        await StopAsync(2);
        await PutAsync(1, "with the witness", Value);
    }

    [Fact]
    public async Task A_damaged_snapshot_of_the_catalog_is_replaced()
    {
        await StartAsync(1);
        await CatalogCluster.CreateAsync(Node(1), "created");
        var catalog = Node(1).CatalogGroup!;
        ((HostedGroupClient)catalog.Client).RequestCheckpoint();
        await UntilAsync(() => catalog.Client.Status.CheckpointId.Index.Value > 0);
        string folder = DirectoryLayout.StateOf(catalog.Id);

        await OverwriteUntilRepairedAsync(1, $"{folder}/{Assert.Single(Disk(1).List(folder))}");
        await StopAsync(1);
        await RestartAsync(1);

        Assert.Contains("created*", await CatalogCluster.ListAsync(Node(1)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_metrics_show_a_damaged_file_until_there_is_space_to_repair_it()
    {
        await StartAsync(1);
        Meter meter = Node(1).Metrics.RequestDuration.Meter;
        Dictionary<string, long> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter == meter && instrument.Name is MetricNames.Damaged or MetricNames.DamageFound)
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((gauge, value, tags, _) =>
            values[$"{gauge.Name} {tags[0].Value}"] = value);
        listener.Start();
        Assert.Equal((0, 0), Read());

        Disk(1).CapacityBytes -= Disk(1).GetFreeBytes() - (900 << 10);
        Flip(1, "identity");
        await UntilAsync(() => Read() == (1, 1));
        Disk(1).CapacityBytes = 1L << 40;
        await UntilAsync(() => Read() == (0, 1));

        (long Damaged, long Found) Read()
        {
            listener.RecordObservableInstruments();
            return (values.GetValueOrDefault($"{MetricNames.Damaged} (node)"),
                values.GetValueOrDefault($"{MetricNames.DamageFound} (node)"));
        }
    }

    private static ReadOnlySpan<byte> Garbage => "garbage!"u8;

    private async Task OverwriteUntilRepairedAsync(int node, params string[] paths)
    {
        Array.ForEach(paths, path => Overwrite(node, path));
        await UntilAsync(() => Node(node).Fault is not null || !paths.Any(path => IsOverwritten(node, path)));
        Assert.Null(Node(node).Fault);
        await UntilAsync(() => Node(node).Scrub is { Count: > 0, DamagedFile: null });
    }

    // Hits each sector in use, and so the first record of every flush.
    private void Overwrite(int node, string path)
    {
        using IFile file = Disk(node).Open(path, FileOpenMode.Existing);
        byte[] bytes = new byte[file.Length];
        file.Read(0, bytes);
        for (int offset = bytes.AsSpan().LastIndexOfAnyExcept((byte)0) & ~4095; offset >= 0; offset -= 4096)
        {
            file.Write(offset, Garbage);
        }
    }

    private bool IsOverwritten(int node, string path)
    {
        try
        {
            using IFile file = Disk(node).Open(path, FileOpenMode.Existing);
            byte[] start = new byte[Garbage.Length];
            return file.Read(0, start) == start.Length && Garbage.SequenceEqual(start);
        }
        catch (Replication.StorageFailedException)
        {
            return false;
        }
    }
}
