using System.Buffers;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Snapshots;
using Replication.Testing.Conformance;

namespace Replication.Tests.Storage.Snapshots;

/// <summary>Snapshot files keep to the suite of snapshot stores, which finds stores that are wrong.</summary>
public sealed class SnapshotStoreSuiteTests
{
    private const string Ends =
        "After any end of the process or the power a whole checkpoint is there, none older than the last known, seed ";

    private static readonly SnapshotStoreSuite Suite = new(
        (machine, files) => new SnapshotFileCheckpoints(machine, files, "groups/one"));

    public static TheoryData<string> Cases => [.. Suite.Cases.Select(each => each.Name)];

    [Theory]
    [MemberData(nameof(Cases))]
    public Task Snapshot_files_keep_to(string promise) => Suite.RunAsync(promise);

    public static TheoryData<string, string> Plants => new()
    {
        { nameof(Plant.StartsUsed), "An empty disk gives the first state and no checkpoint" },
        { nameof(Plant.ForgetsAttachment),
            "The newest checkpoint comes back with its attachment, whatever their sizes" },
        { nameof(Plant.CapturesLate), "A checkpoint holds exactly the entry it was captured at while applies go on" },
        { nameof(Plant.BeginsTwice), "A second checkpoint waits for the first" },
        { nameof(Plant.KeepsNothing), "What a restart found is still there if the power goes then" },
        { nameof(Plant.CapturesLate), "An export holds exactly the entry it was captured at while applies go on" },
        { nameof(Plant.FillsTheDisk),
            "An export that the disk has no room for leaves no file, and the next one goes on" },
        { nameof(Plant.ForgetsAttachment),
            "A state from another node replaces all, with its entry and its attachment" },
        { nameof(Plant.KeepsNothing),
            "A state is replaced whole or not at all wherever the process or the power ends" },
        { nameof(Plant.ChecksAfterwards), "A file that is damaged, cut or refused changes nothing on the disk" },
        { nameof(Plant.AcceptsAnything), "A state never goes back" },
        { nameof(Plant.KeepsNothing), Ends + "1" },
        { nameof(Plant.KeepsNothing), Ends + "2" },
        { nameof(Plant.KeepsNothing), Ends + "3" },
        { nameof(Plant.KeepsNothing), Ends + "4" },
        { nameof(Plant.KeepsNothing), Ends + "5" },
        { nameof(Plant.KeepsNothing), Ends + "6" },
    };

    [Fact]
    public void Each_promise_has_a_store_that_breaks_it() =>
        Assert.Equal(Suite.Cases.Select(each => each.Name), Plants.Select(row => row.Data.Item2));

    [Theory]
    [MemberData(nameof(Plants))]
    public async Task A_store_that_breaks_a_promise_is_found(string plant, string promise)
    {
        SnapshotStoreSuite suite = new((machine, files) => new PlantedStore(Enum.Parse<Plant>(plant), machine, files));

        ConformanceException found = await Assert.ThrowsAsync<ConformanceException>(() => suite.RunAsync(promise));

        Assert.StartsWith(promise, found.Message, StringComparison.Ordinal);
    }

    private enum Plant
    {
        StartsUsed,
        ForgetsAttachment,
        CapturesLate,
        BeginsTwice,
        KeepsNothing,
        ChecksAfterwards,
        AcceptsAnything,
        FillsTheDisk,
    }

    private sealed class PlantedStore : ICheckpointedStateMachine
    {
        private readonly Plant _plant;
        private readonly SnapshotFileCheckpoints _inner;

        public PlantedStore(Plant plant, IStateMachine machine, IFileSystem files)
        {
            _plant = plant;
            _inner = new SnapshotFileCheckpoints(
                machine, plant == Plant.KeepsNothing ? new InMemoryFileSystem() : files, "one");
            if (plant == Plant.StartsUsed)
            {
                machine.Apply(default, [1, 0, 0, 0], new ArrayBufferWriter<byte>());
            }
        }

        public LogId CheckpointId => _inner.CheckpointId;

        public ReadOnlyMemory<byte> CheckpointAttachment =>
            _plant == Plant.ForgetsAttachment ? default : _inner.CheckpointAttachment;

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            _inner.Apply(context, command, result);

        public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment) =>
            _plant is Plant.CapturesLate or Plant.BeginsTwice
                ? new LateWork(() => _inner.CaptureCheckpoint(id, attachment))
                : _inner.CaptureCheckpoint(id, attachment);

        public IBackgroundWork CaptureExport(
            LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes) => _plant switch
            {
                Plant.CapturesLate => new LateWork(() => _inner.CaptureExport(id, attachment, path, reserveBytes)),
                Plant.FillsTheDisk => _inner.CaptureExport(id, attachment, path, reserveBytes: 0),
                _ => _inner.CaptureExport(id, attachment, path, reserveBytes),
            };

        public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null)
        {
            (LogId Id, ReadOnlyMemory<byte> Attachment) seen = default;
            return _plant switch
            {
                Plant.AcceptsAnything => new LateWork(() => null),
                Plant.ChecksAfterwards => new LateWork(
                    () => _inner.CaptureInstall(path, (id, attachment) => seen = (id, attachment)),
                    () => check?.Invoke(seen.Id, seen.Attachment)),
                _ => _inner.CaptureInstall(path, check),
            };
        }

        public void Dispose() => _inner.Dispose();
    }

    private sealed class LateWork(Func<IBackgroundWork?> capture, Action? afterwards = null) : IBackgroundWork
    {
        private IBackgroundWork? _work;

        public void Run()
        {
            _work = capture();
            _work?.Run();
            afterwards?.Invoke();
        }

        public void Completed() => _work!.Completed();
    }
}
