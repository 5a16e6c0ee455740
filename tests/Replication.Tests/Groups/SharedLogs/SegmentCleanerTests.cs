using System.Globalization;
using Replication.CrashImages.Exploring;
using Replication.Groups.Persistence;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.Tests.Groups.SharedLogs;

/// <summary>One group is busy, and others, which need little, hold the beginning of the log.</summary>
[Trait("Size", "Large")]
public sealed class SegmentCleanerTests
{
    private const int SegmentBits = 13;

    // What may lie there at any time, and what is written in the second until somebody looks, and while it is cleaned.
    private const long SpanMax = (WriteAheadLog.SegmentsMax << SegmentBits) + (3 * PerSecond);

    // A command and the rest of its sector, twenty times.
    private const long PerSecond = 20 * 1536;
    private const int Parts = 2 * SegmentCleaner.CopyEntriesMax;
    private static readonly string Kilobyte = new('x', 1000);

    [Fact]
    public void An_idle_group_does_not_hold_the_log_of_a_busy_one()
    {
        SimulatedDisk disk = new(1);
        Dictionary<string, MachineDisk> machines = new() { ["busy"] = new(), ["idle"] = new() };
        string[] idle = [.. Enumerable.Range(0, 10).Select(number => $"idle {number}")];
        List<string> busy = [];
        for (int life = 0; life < 4; life++)
        {
            SharedLogNode node = new(disk, machines, SegmentBits);
            foreach (string command in life == 0 ? idle : [])
            {
                node.Commit("idle", command);
            }

            for (int i = 0; i < 200; i++)
            {
                busy.Add($"{life}.{i} {Kilobyte}");
                node.Commit("busy", busy[^1]);
                node.RunUntil(() => false, 0.05);
                Assert.InRange(node.Log.RetainedBytes, 0, SpanMax);
            }

            Assert.Equal(busy, node.Machine("busy").Commands);
            Assert.Equal(idle, node.Machine("idle").Commands);
            disk = disk.DurableImage();
        }

        Assert.Equal(0, machines["idle"].Id.Index.Value);
    }

    [Fact]
    public void What_is_written_again_is_less_than_what_is_written()
    {
        // All groups are as busy as each other, and need most of what they wrote last.
        string[] names = [.. Enumerable.Range(0, 16).Select(number => number.ToString(CultureInfo.InvariantCulture))];
        SharedLogNode node = new(new SimulatedDisk(1), names.ToDictionary(name => name, _ => new MachineDisk()));
        int before = node.Flushes.Count;
        for (int i = 0; i < 800; i++)
        {
            node.Commit(names[i % names.Length], Kilobyte);
            node.RunUntil(() => false, 0.05);
        }

        long written = node.Flushes.Skip(before).Sum();
        Assert.InRange(written, 800 * 1536, 2 * 800 * 1536);
        Assert.InRange(node.Log.RetainedBytes, 0, (WriteAheadLog.SpanPerNeed * 16 * 11_000) + (3 * PerSecond));
    }

    [Fact]
    public void Much_is_copied_in_small_parts()
    {
        const int Entries = 3 * SegmentCleaner.CopyEntriesMax;
        const int Large = 3 * (SegmentCleaner.CopyBytesMax / (1 << 18));
        Dictionary<string, MachineDisk> machines =
            new() { ["busy"] = new(), ["idle, many"] = new(), ["idle, large"] = new() };
        SharedLogNode node = new(new SimulatedDisk(1), machines, segmentBits: 20);
        TestProposal[] idle =
        [
            .. Enumerable.Range(0, Entries).Select(number => node.Propose("idle, many", $"{number}")),
            .. Enumerable.Range(0, Large).Select(number => node.Propose("idle, large", new string('y', 1 << 18))),
        ];
        Assert.True(node.RunUntil(() => idle.All(proposal => proposal.IsCommitted), 1));
        int before = node.Flushes.Count;
        for (int i = 0; i < 200; i++)
        {
            node.Commit("busy", new string('x', 100_000));
        }

        long span = node.Log.RetainedBytes;
        Assert.True(node.RunUntil(() => node.Log.RetainedBytes < span * 3 / 4, 5));
        Assert.All(node.Flushes.Skip(before), bytes =>
            Assert.InRange(bytes, 0, SegmentCleaner.CopyBytesMax + (1 << 19)));
    }

    [Fact]
    public void Nothing_is_copied_while_the_disk_is_below_the_floor_of_its_reserve()
    {
        SimulatedDisk disk = new(1);
        SharedLogNode node = LongLog(disk);
        int before = node.Flushes.Count;
        long capacity = disk.CapacityBytes;
        disk.CapacityBytes = SharedLogNode.ReserveBytes / 4;
        Assert.False(node.RunUntil(() => CopiesSince(node, before) > 0, 3));

        disk.CapacityBytes = capacity;

        Assert.True(node.RunUntil(() => node.Log.CleanBelow == 0, 3));
    }

    [Fact]
    public void Within_the_reserve_the_log_is_cleaned_to_free_space()
    {
        SimulatedDisk disk = new(1);
        SharedLogNode node = LongLog(disk);
        long span = node.Log.RetainedBytes;
        disk.CapacityBytes = SharedLogNode.ReserveBytes;

        Assert.True(node.RunUntil(() => node.Log.RetainedBytes < span * 3 / 4, 5));
    }

    [Fact]
    public void While_the_disk_hangs_one_part_waits_for_it_and_no_more()
    {
        SharedLogNode node = LongLog(new SimulatedDisk(1));
        int before = node.Flushes.Count;
        node.IsDiskHanging = true;
        Assert.False(node.RunUntil(() => false, 3));

        node.IsDiskHanging = false;
        node.Step();

        Assert.Equal(before + 1, node.Flushes.Count);
        Assert.InRange(node.Flushes[^1], 1, SegmentCleaner.CopyEntriesMax * 100);
        Assert.True(node.RunUntil(() => node.Log.CleanBelow == 0, 3));
    }

    [Fact]
    public void A_small_batch_in_every_turn_does_not_keep_the_log_from_being_cleaned()
    {
        SharedLogNode node = LongLog(new SimulatedDisk(1));
        int before = node.Flushes.Count;
        Assert.True(node.RunUntil(() => CopiesSince(node, before) == 1, 3));
        long below = node.Log.CleanBelow;
        long first = node.Log.TailAddress - node.Log.RetainedBytes;

        for (int turn = 0; turn < 20; turn++)
        {
            node.Propose("idle 1", "x");
            node.Step();
        }

        Assert.InRange(node.Log.TailAddress - node.Log.RetainedBytes, Math.Max(below, first + 1), long.MaxValue);
    }

    [Fact]
    public void A_group_that_is_removed_meanwhile_holds_nothing_and_no_other_is_passed_over()
    {
        SharedLogNode node = LongLog(new SimulatedDisk(1));
        int before = node.Flushes.Count;
        Assert.True(node.RunUntil(() => CopiesSince(node, before) == 2, 3));

        long below = node.Log.CleanBelow;

        node.Remove("idle 1");

        Assert.True(node.RunUntil(() => node.Log.CleanBelow != below, 0.5));
        node.Commit("idle 2", "last");
        Assert.Equal(Parts + 1, node.Machine("idle 2").Commands.Count);
    }

    [Theory]
    [InlineData(SectorLoss.All)]
    [InlineData(SectorLoss.Reordered)]
    [InlineData(SectorLoss.Torn)]
    public void Whatever_a_crash_leaves_every_group_has_all_that_it_had_confirmed(SectorLoss loss)
    {
        SimulatedDisk disk = new(1) { DefersDurability = true };
        Dictionary<string, MachineDisk> machines = new() { ["busy"] = new(), ["idle"] = new() };
        SharedLogNode node = new(disk, machines, SegmentBits);
        string[] idle = [.. Enumerable.Range(0, 5).Select(number => $"idle {number}")];
        Array.ForEach(idle, command => node.Commit("idle", command));
        long first = 0;
        long span = 0;
        List<(long Position, string[] Busy, Dictionary<string, MachineDisk> Machines)> moments = [];
        for (int i = 0; node.Log.RetainedBytes >= span; i++)
        {
            Assert.InRange(i, 0, 200);
            first = node.Log.CleanBelow == 0 ? disk.Position : first;
            span = node.Log.RetainedBytes;
            node.Propose("busy", $"{i} {Kilobyte}");

            // Before each step: what it writes may rest on checkpoints made until then.
            node.RunUntil(() =>
            {
                moments.Add((disk.Position, [.. node.Machine("busy").Commands], Copy(machines)));
                return false;
            }, 0.05);
        }

        int images = 0;
        int at = 0;
        for (long position = first; position <= disk.Position; position++)
        {
            while (at + 1 < moments.Count && moments[at + 1].Position <= position)
            {
                at++;
            }

            (_, string[] busy, Dictionary<string, MachineDisk> survived) = moments[at];
            EveryImage.Of(disk, position, new PowerLoss(loss, NameLoss.Any), 4, (image, _) =>
            {
                images++;
                SharedLogNode after = new(image, Copy(survived), SegmentBits);
                Assert.Equal(idle, after.Machine("idle").Commands);
                Assert.Equal(busy, after.Machine("busy").Commands.Take(busy.Length));
            });
        }

        Assert.True(images > 30, $"{images} images.");
    }

    // To be cleaned as soon as the executor looks. Of each idle group two parts have to be copied.
    private static SharedLogNode LongLog(SimulatedDisk disk)
    {
        SharedLogNode node = new(
            disk, new Dictionary<string, MachineDisk> { ["idle 1"] = new(), ["idle 2"] = new(), ["busy"] = new() },
            SegmentBits);
        TestProposal[] idle = [.. Enumerable.Range(0, 2 * Parts).Select(i => node.Propose($"idle {1 + (i % 2)}", "x"))];
        Assert.True(node.RunUntil(() => idle.All(proposal => proposal.IsCommitted), 1));
        while (node.Log.RetainedBytes < 2 * (WriteAheadLog.SegmentsMax << SegmentBits))
        {
            node.Commit("busy", Kilobyte);
        }

        return node;
    }

    // A part that is copied takes several sectors. A flush of one notes that the busy group's log begins later.
    private static int CopiesSince(SharedLogNode node, int flushes) =>
        node.Flushes.Skip(flushes).Count(bytes => bytes > 512);

    private static Dictionary<string, MachineDisk> Copy(Dictionary<string, MachineDisk> machines) =>
        machines.ToDictionary(machine => machine.Key, machine => new MachineDisk
        {
            Id = machine.Value.Id, Attachment = machine.Value.Attachment, Commands = machine.Value.Commands,
        });
}
