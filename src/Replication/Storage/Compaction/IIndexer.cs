using Replication.Storage.Manifests;

namespace Replication.Storage.Compaction;

/// <summary>Adds runs to a manifest's <see cref="Manifest.IndexTree"/>. It never runs during a compaction.</summary>
internal interface IIndexer
{
    /// <summary>Gets whether a read may give it work, even if nothing is written.</summary>
    bool IsWaiting { get; }

    /// <summary>Does and commits a bounded amount of work, and tells whether there was any.</summary>
    bool TryStep(PinnedManifest pinned, Action<int> beforeWrite);
}
