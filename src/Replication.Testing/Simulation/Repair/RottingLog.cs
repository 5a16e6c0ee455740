using Replication.Groups.Persistence;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Repair;

/// <summary>Flips bits in what one process reads from its write-ahead log, and runs the log's scrub.</summary>
/// <remarks>The flips end with the process. So every start must succeed with all its terms, votes and entries, wherever
/// a power loss has interrupted the repair.</remarks>
internal sealed class RottingLog(NodeProcess process, IFileSystem disk) : IFileSystem
{
    private const long Millisecond = 1_000_000;

    private readonly List<long> _flips = [];
    private readonly List<Handle> _handles = [];
    private readonly RandomStream _random = new(
        process.Node.Cluster.Config.Seed, RandomPurpose.TableDamage,
        (100 * process.Node.Boots) + 10 + process.Node.Number);

    /// <summary>Gets whether a start would read a flipped bit.</summary>
    public bool IsRotten => _flips.Exists(address => address >= process.Log.BeginAddress);

    private SimulationConfig Config => process.Node.Cluster.Config;

    public void Start()
    {
        ScheduleFlip();
        ScheduleScrub(process.Log.Repair.Scrub().GetEnumerator(), pause: 1000 * Millisecond);
    }

    public IFile Open(string path, FileOpenMode mode)
    {
        _handles.Add(new(this, disk.Open(path, mode)) { Path = path });
        return _handles[^1];
    }

    public void Rename(string source, string target)
    {
        disk.Rename(source, target);
        _handles.FindAll(handle => handle.Path == source).ForEach(handle => handle.Path = target);
    }

    public IReadOnlyList<string> List(string directory) => disk.List(directory);

    public void CreateDirectory(string directory) => disk.CreateDirectory(directory);

    public void Delete(string path) => disk.Delete(path);

    public void DeleteDirectory(string directory) => disk.DeleteDirectory(directory);

    public void SyncDirectory(string directory) => disk.SyncDirectory(directory);

    public IDisposable Lock(string path) => disk.Lock(path);

    public long GetFreeBytes() => disk.GetFreeBytes();

    private void ScheduleFlip() => DuringFaults(_random.Exponential(Config.LogDamageMilliseconds * Millisecond), () =>
    {
        ScheduleFlip();
        if (process.Log.RetainedBytes == 0)
        {
            return;
        }

        // Most of a sector is padding, and the records are at its start.
        long address = process.Log.BeginAddress + _random.Below(process.Log.RetainedBytes);
        _flips.Add(_random.Chance(0.5) ? address : (address & ~511L) + RecordGeometry.FirstAddress);
        process.Node.Disk.ExpectTrouble();
        process.Node.Cluster.Write($"{process.Node.Number}: the log has a flipped bit at {_flips[^1]}");
    });

    private void ScheduleScrub(IEnumerator<long> steps, long pause) => SimulatedCallback.After(process, pause, () =>
    {
        int found = process.Log.Repair.Count;
        bool continues = steps.MoveNext();
        if (process.Log.Repair.Count > found && !IsRotten)
        {
            process.Node.Cluster.Violate("unexpected-damage", $"node {process.Node.Number} reports an intact log");
        }

        if (process.Log.Repair.Count > found && _random.Chance(0.3))
        {
            DuringFaults(_random.Below(2500 * Millisecond), () =>
            {
                process.Node.LosePower();
                process.Node.StartAt(process.Node.Cluster.Now);
            });
        }

        if (process.Log.Repair.NeedsFlush)
        {
            process.LogInbox.Post(PersistBatch.Empty(process.LogInbox));
        }

        ScheduleScrub(
            continues ? steps : process.Log.Repair.Scrub().GetEnumerator(), (continues ? 10 : 1000) * Millisecond);
    });

    private void DuringFaults(long delay, Action fault)
    {
        if (process.Node.Cluster.Now + delay < Config.SafetyMilliseconds * Millisecond)
        {
            SimulatedCallback.After(process, delay, fault);
        }
    }

    private sealed class Handle(RottingLog owner, IFile file) : IFile
    {
        public required string Path { get; set; }

        public long Length => file.Length;

        public int Read(long offset, Span<byte> destination)
        {
            int read = file.Read(offset, destination);
            if (SegmentFiles.TryParse(FilePath.Name(Path), out long segment))
            {
                long from = (segment << owner.Config.SegmentSizeBits) + offset;
                foreach (long address in owner._flips.Where(each => each >= from && each < from + read).Distinct())
                {
                    destination[(int)(address - from)] ^= 1;
                }
            }

            return read;
        }

        public void Write(long offset, ReadOnlySpan<byte> source) => file.Write(offset, source);

        public void Sync() => file.Sync();

        public void DropCache() => file.DropCache();

        public void SetLength(long length) => file.SetLength(length);

        public void Dispose()
        {
            owner._handles.Remove(this);
            file.Dispose();
        }
    }
}
