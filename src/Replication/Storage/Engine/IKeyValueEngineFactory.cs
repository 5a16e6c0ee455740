namespace Replication.Hosting;

/// <summary>Opens key-value engines of one kind.</summary>
/// <remarks>A host opens one engine for each store and log. A data directory cannot change its kind of
/// engine.</remarks>
public interface IKeyValueEngineFactory
{
    /// <summary>Opens an engine at its newest durable checkpoint, or creates an empty one.</summary>
    /// <param name="files">Where its files are.</param>
    /// <param name="records">Record logs of the same kind as the host's, for engines that use some.</param>
    /// <param name="directory">The engine's own directory, relative to the root of <paramref name="files"/>. The engine
    /// durably creates it and its parents.</param>
    /// <param name="options">Sizes and limits; not changed afterwards.</param>
    /// <returns>The engine, with the checkpoint's state applied and published.</returns>
    /// <exception cref="StorageCorruptedException">The newest checkpoint is damaged. Never fall back to an older
    /// one.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    IKeyValueEngine Open(IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options);
}
