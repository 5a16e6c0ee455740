namespace Replication.Kv.History;

/// <summary>A fixed number of slots for recently read history chunks, which stores share. Thread-safe.</summary>
internal sealed class ChunkCache(int slots)
{
    public const int SlotsPerStore = 64;

    private readonly Chunk?[] _chunks = new Chunk?[slots];
    private long _lastStore;

    /// <summary>Gets a number for a store that no other has.</summary>
    public long Register() => Interlocked.Increment(ref _lastStore);

    public ReadOnlyMemory<byte>? Find(long store, long number) =>
        SlotOf(store, number) is { } chunk && (chunk.Store, chunk.Number) == (store, number)
            ? chunk.Bytes
            : default(ReadOnlyMemory<byte>?);

    public void Add(long store, long number, ReadOnlyMemory<byte> bytes) =>
        SlotOf(store, number) = new Chunk(store, number, bytes);

    // The odd stride spreads stores that are at the same chunk over all slots.
    private ref Chunk? SlotOf(long store, long number) =>
        ref _chunks[((store * (SlotsPerStore + 3)) + (number % SlotsPerStore)) % _chunks.Length];

    private sealed record Chunk(long Store, long Number, ReadOnlyMemory<byte> Bytes);
}
