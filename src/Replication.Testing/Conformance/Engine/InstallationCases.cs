using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Testing.Conformance.Engine;

/// <summary>What an engine promises when a state from another node replaces its own.</summary>
/// <param name="open">Opens an engine on a disk: by a seed, the disk, and the way to it.</param>
internal sealed class InstallationCases(Func<int, InMemoryFileSystem, IFileSystem, EngineRig> open)
{
    public void ReplacesAll()
    {
        using EngineRig rig = NewRig(41);
        for (int round = 0; round < 8; round++)
        {
            // From nothing, from what only memory holds, and from checkpoints; once to an empty state.
            rig.ApplyRandom(round * 10);
            if (round % 2 == 0 && round > 0)
            {
                rig.Engine.Publish();
                rig.Checkpoint();
            }

            rig.MissRandom(30);
            if (round == 5)
            {
                rig.Miss([.. rig.Now.Keys.Keys.Select(EngineRig.Delete)]);
            }

            rig.Install();
            rig.AssertAtCheckpoint();
            rig.AssertNow();
            Expect.Equal(0, rig.Engine.UnwrittenBytes);
            if (round % 3 == 0)
            {
                rig.Reopen();
                rig.AssertNow();
            }
        }

        rig.ApplyRandom(50);
        rig.Engine.Publish();
        rig.AssertNow();
        rig.Reopen();
        rig.AssertNow();
    }

    public void SnapshotsStay()
    {
        using EngineRig rig = NewRig(42);
        rig.ApplyRandom(80);
        rig.Engine.Publish();
        rig.Checkpoint();
        rig.ApplyRandom(20);
        rig.Engine.Publish();
        ModelState held = rig.Now;
        using IKeyValueSnapshot snapshot = rig.Engine.CaptureSnapshot();
        for (int round = 0; round < 20; round++)
        {
            rig.MissRandom(40);
            rig.Install();
            rig.ApplyRandom(40);
            rig.Engine.Publish();
            rig.Checkpoint();
            held.AssertEquals(snapshot, rig.SomeKeys(10));
        }
    }

    public void WholeOrNot()
    {
        bool isHit = true;
        for (int step = 0; isHit; step++)
        {
            InMemoryFileSystem disk = new();
            FaultyFileSystem files = new(disk);
            using EngineRig rig = open(43, disk, files);
            rig.ApplyRandom(30);
            rig.Checkpoint();
            LogId before = rig.Now.Id;
            rig.ApplyRandom(10);
            rig.MissRandom(30);
            FileFault fault = files.FailOn(
                call => call.Operation != FileOperation.Read, step, DiskError.InputOutput);
            try
            {
                rig.Install();
            }
            catch (StorageFailedException)
            {
                // As if the process had ended there.
            }

            isHit = fault.Hit is not null;
            foreach (InMemoryFileSystem end in (InMemoryFileSystem[])[disk.CrashClone(), disk])
            {
                rig.Restart(end);
                LogId found = rig.Engine.CheckpointId;
                Expect.That(found == rig.Now.Id || (isHit && found == before), $"{found} is the old state or the new");
                rig.AssertNow();
            }

            rig.MissRandom(10);
            rig.Install();
            rig.Restart(rig.Disk.CrashClone());
            Expect.Equal(rig.Now.Id, rig.Engine.CheckpointId);
            rig.AssertNow();
        }
    }

    public void EndsInAnError()
    {
        using EngineRig rig = NewRig(44);
        rig.ApplyRandom(50);
        rig.Checkpoint();
        LogId before = rig.Now.Id;
        rig.MissRandom(50);
        IKeyValueInstallation installation = rig.Engine.CaptureInstall();
        Expect.Throws<StorageCorruptedException>(() => rig.Run(installation, CutRecords(rig.Now)));
        Expect.Throws<InvalidOperationException>(installation.Completed);
        rig.Reopen();
        Expect.Equal(before, rig.Engine.CheckpointId);
        rig.AssertNow();
    }

    public void NeverGoesBack()
    {
        using EngineRig rig = NewRig(45);
        rig.ApplyRandom(50);
        rig.Checkpoint();
        LogId before = rig.Now.Id;
        rig.ApplyRandom(20);
        foreach (ModelState earlier in (ModelState[])[rig.States[^1], rig.States[^5], rig.States[^60]])
        {
            IKeyValueInstallation installation = rig.Engine.CaptureInstall();
            Expect.Throws<ArgumentException>(() => installation.Run(
                earlier.Id, earlier.Timestamp, default, earlier.Records()));
            rig.Reopen();
            Expect.Equal(before, rig.Engine.CheckpointId);
            rig.AssertNow();
        }
    }

    public void Waits()
    {
        using EngineRig rig = NewRig(46);
        rig.ApplyRandom(5);
        var work = rig.Engine.CaptureCheckpoint(rig.Now.Id, EngineRig.Bytes($"attached to {rig.Now.Id}"));
        Expect.Throws<InvalidOperationException>(() => rig.Engine.CaptureInstall());
        work.Run();
        work.Completed();
        rig.MissRandom(5);
        IKeyValueInstallation installation = rig.Engine.CaptureInstall();
        Expect.Throws<InvalidOperationException>(() => rig.Engine.CaptureCheckpoint(rig.Now.Id, default));
        Expect.Throws<InvalidOperationException>(() => rig.Engine.CaptureInstall());
        Expect.Throws<InvalidOperationException>(installation.Completed);
        rig.Run(installation, rig.Now.Records());
        installation.Completed();
        Expect.Throws<InvalidOperationException>(installation.Completed);
        rig.AssertNow();
        rig.ApplyRandom(5);
        rig.Checkpoint();
        rig.Reopen();
        rig.AssertNow();
    }

    private static IEnumerable<KeyValueRecord> CutRecords(ModelState state)
    {
        foreach (KeyValueRecord record in state.Records().Take(state.Keys.Count / 2))
        {
            yield return record;
        }

        throw new StorageCorruptedException("received", 0, "the rest is damaged.");
    }

    private EngineRig NewRig(int seed)
    {
        InMemoryFileSystem disk = new();
        return open(seed, disk, disk);
    }
}
