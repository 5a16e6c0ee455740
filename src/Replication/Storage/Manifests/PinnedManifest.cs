using Replication.Errors;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>A manifest whose files stay on disk while it has users. Each user disposes it once. Thread-safe.</summary>
internal sealed class PinnedManifest : IDisposable
{
    private readonly ManifestStore _store;
    private readonly Dictionary<long, Table>? _valueFiles;
    private readonly PinnedManifest? _extended;
    private readonly Table[]? _unlisted;
    private readonly LentEntries[] _lent = [];
    private int _users = 1;

    /// <summary>Pins a manifest that is durable.</summary>
    public PinnedManifest(ManifestStore store, Manifest manifest)
    {
        (_store, Manifest) = (store, manifest);
        foreach (Table[] tables in manifest.Lists)
        {
            foreach (Table table in tables)
            {
                table.Retain();
                table.WasListed = true;
                FileBytes += table.FileBytes;
            }
        }

        int valueFiles = manifest.Trees.Sum(tree => tree.Segments.Length) + manifest.ValueFiles.Length;
        foreach (Table file in manifest.Trees.SelectMany(tree => tree.Segments).Concat(manifest.ValueFiles))
        {
            (_valueFiles ??= new(valueFiles))[file.Info.Number] = file;
        }

        TopRuns = manifest.Trees.Max(tree => tree.TopRuns);
    }

    /// <summary>Pins the same manifest as another pin, tables that it does not list yet, and the entries of
    /// memtables.</summary>
    public PinnedManifest(PinnedManifest other, Table[] unlisted, LentEntries[] lent)
    {
        _extended = (other._extended ?? other).Retain();
        (_store, Manifest, TopRuns, FileBytes) = (other._store, other.Manifest, other.TopRuns, _extended.FileBytes);
        (_unlisted, _valueFiles, _lent) = (unlisted, [], lent);
        Array.ForEach(lent, static entries => entries.Retain());
        foreach (Table table in unlisted)
        {
            table.Retain();
            FileBytes += table.FileBytes;
            _valueFiles[table.Info.Number] = table;
        }
    }

    public Manifest Manifest { get; }

    /// <summary>Gets the size of its files; 0 if all its tables are inline.</summary>
    public long FileBytes { get; }

    /// <summary>Gets the most runs that any tree has at level 0.</summary>
    public int TopRuns { get; }

    public Table FileOf(in ValueAddress value) => _extended is null
        ? _valueFiles![value.File]
        : _valueFiles!.GetValueOrDefault(value.File) ?? _extended.FileOf(value);

    /// <summary>Adds a user, unless the last one has left.</summary>
    public bool TryRetain()
    {
        for (int users = Volatile.Read(ref _users); users > 0; users = Volatile.Read(ref _users))
        {
            if (Interlocked.CompareExchange(ref _users, users + 1, users) == users)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Adds a user on behalf of an existing one.</summary>
    public PinnedManifest Retain()
    {
        Invariant.Check(TryRetain(), "only a user of a manifest shares it");
        return this;
    }

    public void Dispose()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            foreach (Table[] tables in _unlisted is null ? Manifest.Lists : [_unlisted])
            {
                Array.ForEach(tables, static table => table.Release());
            }

            Array.ForEach(_lent, static entries => entries.Release());
            if (_extended is null)
            {
                _store.Unpinned(Manifest);
            }
            else
            {
                _extended.Dispose();
            }
        }
    }
}
