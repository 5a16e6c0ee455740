using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>The simulated disks of a cluster. One lock guards them all, so they can lose power at one moment.</summary>
/// <param name="disks">A disk for each node.</param>
/// <param name="beforeSync">Runs under the lock, with the synced file, or a synced folder's last renamed file.</param>
internal sealed class CutDisks(SimulatedDisk[] disks, Action<string>? beforeSync = null)
{
    private readonly Lock _gate = new();

    /// <summary>Copies a real folder to a simulated disk, durably.</summary>
    public static SimulatedDisk Load(string folder)
    {
        SimulatedDisk disk = new(1), durable = new(1);
        foreach (string path in Directory.GetFileSystemEntries(folder, "*", SearchOption.AllDirectories))
        {
            string name = Path.GetRelativePath(folder, path).Replace('\\', '/');
            disk.CreateDirectory(Directory.Exists(path) ? name : name[..Math.Max(0, name.LastIndexOf('/'))]);
            if (File.Exists(path))
            {
                using IFile file = disk.Open(name, FileOpenMode.New);
                file.Write(0, File.ReadAllBytes(path));
            }
        }

        durable.RestoreFrom(disk);
        return durable;
    }

    /// <summary>Gets the files of a node, for any thread. Nodes count from 1.</summary>
    public IFileSystem FilesOf(int node) => new Files(_gate, disks[node - 1], beforeSync);

    private sealed class Files(Lock gate, SimulatedDisk disk, Action<string>? beforeSync) : IFileSystem
    {
        private string _renamed = "";

        public IFile Open(string path, FileOpenMode mode) =>
            new OpenFile(gate, Locked(() => disk.Open(path, mode)), () => beforeSync?.Invoke(path));

        public IReadOnlyList<string> List(string directory) => Locked(() => disk.List(directory));

        public void CreateDirectory(string directory) => Locked(() => disk.CreateDirectory(directory));

        public void Rename(string source, string target) => Locked(() =>
        {
            disk.Rename(source, target);
            _renamed = target;
        });

        public void Delete(string path) => Locked(() => disk.Delete(path));

        public void DeleteDirectory(string directory) => Locked(() => disk.DeleteDirectory(directory));

        public void SyncDirectory(string directory) => Locked(() =>
        {
            beforeSync?.Invoke(_renamed is "" ? directory : _renamed);
            disk.SyncDirectory(directory);
            _renamed = "";
        });

        public IDisposable Lock(string path) => Locked(() => disk.Lock(path));

        public long GetFreeBytes() => Locked(disk.GetFreeBytes);

        private T Locked<T>(Func<T> call)
        {
            lock (gate)
            {
                return call();
            }
        }

        private void Locked(Action call)
        {
            lock (gate)
            {
                call();
            }
        }
    }

    private sealed class OpenFile(Lock gate, IFile file, Action beforeSync) : IFile
    {
        public long Length
        {
            get
            {
                using Lock.Scope scope = gate.EnterScope();
                return file.Length;
            }
        }

        public int Read(long offset, Span<byte> destination)
        {
            using Lock.Scope scope = gate.EnterScope();
            return file.Read(offset, destination);
        }

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            using Lock.Scope scope = gate.EnterScope();
            file.Write(offset, source);
        }

        public void Sync()
        {
            using Lock.Scope scope = gate.EnterScope();
            beforeSync();
            file.Sync();
        }

        public void DropCache()
        {
            using Lock.Scope scope = gate.EnterScope();
            file.DropCache();
        }

        public void SetLength(long length)
        {
            using Lock.Scope scope = gate.EnterScope();
            file.SetLength(length);
        }

        public void Dispose()
        {
            using Lock.Scope scope = gate.EnterScope();
            file.Dispose();
        }
    }
}
