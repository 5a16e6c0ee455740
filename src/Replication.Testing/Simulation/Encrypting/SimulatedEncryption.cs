using Replication.Encryption;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Encrypting;

/// <summary>Gives nodes their own keys, from the start, at a later restart or never, and rotates them. Checks that no
/// key and nonce pair repeats in the cluster, and that a node which reports no plain text has none.</summary>
internal sealed class SimulatedEncryption(SimulatedCluster cluster) : Entropy
{
    private const long Millisecond = 1_000_000;
    private const int MaxSweepSeconds = 120;

    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Encryption);
    private readonly Dictionary<string, MasterKey> _masterKeys = [];
    private readonly Dictionary<int, EncryptedFileSystem> _views = [];
    private readonly HashSet<(Guid, Guid, long, int)> _pairs = [];

    public override byte[] Next(int bytes) => [.. Enumerable.Range(0, bytes).Select(_ => (byte)_random.Below(256))];

    public override void Used(ReadOnlySpan<byte> key, ReadOnlySpan<byte> nonce)
    {
        if (!_pairs.Add(
            (new Guid(key[..16]), new Guid(key[16..]), BitConverter.ToInt64(nonce), BitConverter.ToInt32(nonce[8..]))))
        {
            cluster.Violate("nonce-reuse", $"nonce {Convert.ToHexString(nonce)} was used twice with one key");
        }
    }

    /// <summary>Gets the files for a process that starts.</summary>
    public IFileSystem Open(SimulatedNode node)
    {
        IFileSystem files = Unlock(node.Disk.Files);
        ulong role = ((cluster.Config.Seed % 4) + (ulong)node.Number) % 4;
        if (cluster.Config.HasEncryption && files is not EncryptedFileSystem && role != 0
            && (role == 1 || (node.Boots > 0 && _random.Chance(0.5))))
        {
            cluster.Write($"{node.Number} turns encryption on");
            byte[] dataKey = Next(Cipher.KeyBytes);
            files = new EncryptedFileSystem(files, KeyRing.Create(files, dataKey, WrapWithNewKey(dataKey), this));
            if (node.Boots > 0)
            {
                cluster.Probes.Reached(Probe.EncryptionTurnedOn);
            }
        }

        return files is EncryptedFileSystem view ? _views[node.Number] = view : files;
    }

    public IFileSystem Unlock(IFileSystem disk) =>
        cluster.Config.HasEncryption && KeyRing.Exists(disk) && KeyRing.ReadKey(disk) is var key
            ? new EncryptedFileSystem(disk, KeyRing.Open(disk, _masterKeys[key.KeyId].Unwrap(key), this))
            : disk;

    /// <summary>Gets the files as the node's last process saw them.</summary>
    public IFileSystem FilesOf(SimulatedNode node) => _views.GetValueOrDefault(node.Number) ?? node.Disk.Files;

    public void Started(NodeProcess process)
    {
        if (!_views.TryGetValue(process.Node.Number, out EncryptedFileSystem? files))
        {
            return;
        }

        Repeat(process, 5000 * Millisecond, () =>
        {
            files.Keys.Update(state => state with { Key = WrapWithNewKey(files.Keys.DataKey) });
            cluster.Write($"{process.Node.Number} rotates its master key");
            cluster.Probes.Reached(Probe.MasterKeyRotated);
            return !cluster.Workload.IsStopped;
        });
        if (files.Keys.State.HasPlainText)
        {
            IEnumerator<bool> steps =
                new PlainTextSweep(files, cluster.Config.DiskReserveBytes, stepBytes: 1500).Run().GetEnumerator();
            Repeat(process, _random.LogBetween(1, 50) * Millisecond, () =>
            {
                bool hasMore = steps.MoveNext();
                if (!hasMore)
                {
                    CheckSwept(process.Node, files);
                }

                return hasMore;
            });
        }
    }

    public void AwaitSweeps()
    {
        IEnumerable<SimulatedNode> unfinished = cluster.Nodes.Where(node =>
            node.IsAlive && FilesOf(node) is EncryptedFileSystem { Keys.State.HasPlainText: true });
        for (int seconds = 0; cluster.Violation is null && unfinished.FirstOrDefault() is { } node; seconds++)
        {
            if (seconds == MaxSweepSeconds)
            {
                cluster.Violate("plain-text", $"node {node.Number} has plain text {seconds} s after healing");
            }

            cluster.RunUntil(cluster.Now + (1000 * Millisecond));
        }
    }

    private static IEnumerable<string> Below(IFileSystem disk, string folder) =>
        disk.List(folder).Select(name => FilePath.Combine(folder, name));

    private void CheckSwept(SimulatedNode node, EncryptedFileSystem files)
    {
        cluster.Write($"{node.Number} has no plain text");
        cluster.Probes.Reached(Probe.PlainTextRewritten);
        IFileSystem disk = files.Stored;
        IEnumerable<string> plain = Below(disk, DirectoryLayout.Groups).Concat(Below(disk, DirectoryLayout.Snapshots))
            .SelectMany(folder => Below(disk, folder)).Where(IsPlain).Concat(disk.List(DirectoryLayout.Log).Where(
                name => SegmentFiles.TryParse(name, out long segment) && segment < files.Keys.State.FirstSegment));
        if (plain.FirstOrDefault() is { } path)
        {
            cluster.Violate("plain-text", $"node {node.Number} reports no plain text, but has {path}");
        }

        // A flipped bit may hit the header of an encrypted file.
        bool IsPlain(string each)
        {
            using IFile file = disk.Open(each, FileOpenMode.Existing);
            return cluster.Config.TableDamageMilliseconds == 0 && EncryptedFile.IsPlain(file);
        }
    }

    private WrappedKey WrapWithNewKey(byte[] dataKey)
    {
        MasterKey key = new(Next(Cipher.KeyBytes));
        _masterKeys.Add(key.Id, key);
        return key.Wrap(dataKey, this);
    }

    private void Repeat(NodeProcess process, long interval, Func<bool> step) => SimulatedCallback.After(
        process,
        _random.Exponential(interval),
        () => process.Executor.Turn.Compactions.Post(new Step(process, step, () => Repeat(process, interval, step))));

    private sealed class Step(NodeProcess process, Func<bool> step, Action again) : BackgroundItem(process.Home)
    {
        private bool _hasMore;

        protected override string Name => "Encrypting";

        protected override void Work() => _hasMore = step();

        protected override void Completed(GroupExecutor executor)
        {
            if (_hasMore)
            {
                again();
            }
        }
    }
}
