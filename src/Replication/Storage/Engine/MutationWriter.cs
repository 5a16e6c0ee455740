using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine;

/// <summary>Writes mutations into the tree, many at a time: first the processor fetches what all of them will
/// touch.</summary>
/// <remarks>
/// Hardly anything that a write touches is in the processor's caches, and each thing is known only by the one before:
/// the place of the hash, the key, its newest version. For the engine's owner, who calls <see cref="Finish"/> before
/// anybody looks.
/// </remarks>
/// <param name="tree">The tree.</param>
/// <param name="ledger">Makes the versions, and hears of them.</param>
/// <param name="window">Hears of versions that others may still see.</param>
/// <param name="liveKeys">How many keys the tree has.</param>
/// <param name="liveKeyBytes">Their total length.</param>
internal sealed class MutationWriter(
    VersionTree tree, ValueLedger ledger, VersionWindow window, long liveKeys, long liveKeyBytes)
{
    private const int WaitingMax = KeyCache.FetchKeysMax;

    private readonly Waiting[] _waiting = new Waiting[WaitingMax];
    private int _count;

    public KeySpace Space { get; init; }

    public VersionTree Tree => tree;

    public int LargestValueBytes { get; set; }

    /// <summary>Gets how many keys there are, as of the last <see cref="Finish"/>.</summary>
    public long LiveKeys { get; private set; } = liveKeys;

    /// <summary>Gets the total length of those keys.</summary>
    public long LiveKeyBytes { get; private set; } = liveKeyBytes;

    /// <summary>Gets the size of all keys and values when this writer was created.</summary>
    public long InitialBytes { get; init; }

    /// <summary>Gets the size of all keys and values.</summary>
    public long DataBytes => InitialBytes + GrownBytes;

    /// <summary>Gets the net change in the size of all keys and values since this writer was created.</summary>
    public long GrownBytes { get; private set; }

    /// <summary>Takes a mutation.</summary>
    /// <param name="context">The entry that makes it.</param>
    /// <param name="mutation">What is written.</param>
    public void Write(in ApplyContext context, in KeyValueMutation mutation)
    {
        ref Waiting next = ref _waiting[_count++];
        next.Index = context.Id.Index;
        next.Timestamp = context.Timestamp;
        next.Mutation = mutation;
        if (_count == WaitingMax || !mutation.IsLasting)
        {
            Finish();
        }
    }

    /// <summary>Writes a mutation with its revisions at once.</summary>
    public void WriteNow(in ApplyContext context, in KeyValueMutation mutation, in KeyRevisions revisions)
    {
        Finish();
        Waiting one = new() { Index = context.Id.Index, Timestamp = context.Timestamp, Mutation = mutation };
        Write(in one, KeyCache.HashOf(mutation.Key.Span), revisions);
    }

    /// <summary>Has the processor fetch what writing the first few mutations will touch.</summary>
    public void Fetch(ReadOnlySpan<KeyValueMutation> mutations)
    {
        Span<uint> hashes = stackalloc uint[Math.Min(mutations.Length, WaitingMax)];
        for (int i = 0; i < hashes.Length; i++)
        {
            hashes[i] = KeyCache.HashOf(mutations[i].Key.Span);
        }

        tree.Cache.Fetch(hashes);
        for (int i = 0; i < hashes.Length; i++)
        {
            tree.Cache.Find(mutations[i].Key.Span, hashes[i])?.Newest?.FetchValue();
        }
    }

    /// <summary>Writes all that it took.</summary>
    public void Finish()
    {
        if (_count > 0)
        {
            Span<Waiting> all = _waiting.AsSpan(0, _count);
            _count = 0;
            Write(all);
            all.Clear();
        }
    }

    private void Write(ReadOnlySpan<Waiting> all)
    {
        Span<uint> hashes = stackalloc uint[WaitingMax];
        Span<int> valueBytes = stackalloc int[WaitingMax];
        for (int i = 0; i < all.Length; i++)
        {
            hashes[i] = KeyCache.HashOf(all[i].Mutation.Key.Span);
            valueBytes[i] = all[i].Mutation.Value.Length;
        }

        if (all.Length > 1)
        {
            tree.Cache.Fetch(hashes[..all.Length]);
            ledger.Pool.Fetch(valueBytes[..all.Length]);
        }

        for (int i = 0; i < all.Length; i++)
        {
            Write(in all[i], hashes[i], default);
        }
    }

    private void Write(ref readonly Waiting waiting, uint hash, in KeyRevisions revisions)
    {
        ReadOnlySpan<byte> key = waiting.Mutation.Key.Span;
        if (waiting.Mutation.IsDelete && tree.Find(key) is null or { IsTombstone: true })
        {
            return;
        }

        ref KeyVersion? slot = ref tree.Slot(key, hash, out byte[] stored);
        KeyVersion? head = slot;
        KeyVersion version = ledger.Pool.Create(stored, waiting.Mutation, waiting.Index, waiting.Timestamp);
        (version.Space, version.Revisions) = (Space, revisions);
        version.Older = head;
        int added = (version.IsTombstone ? 0 : 1) - (head is null or { IsTombstone: true } ? 0 : 1);
        LiveKeys += added;
        LiveKeyBytes += added * key.Length;
        GrownBytes += (added * key.Length) + version.ValueBytes - (head?.ValueBytes ?? 0);
        LargestValueBytes = Math.Max(LargestValueBytes, version.ValueBytes);
        ledger.Add(version);
        if (head is not null)
        {
            Supersede(head, version);
        }

        // Readers of earlier moments look behind it from now on.
        slot = version;
        if (version.Older is not null || version.IsTombstone)
        {
            window.Add(version);
        }
    }

    private void Supersede(KeyVersion head, KeyVersion version)
    {
        head.IsSuperseded = true;
        ledger.Relinked(head);
        if (head.Index == version.Index)
        {
            // Written twice by one entry: nobody may see the first, but somebody may just be looking behind it.
            version.Older = head.Older;
            head.Share();
            ledger.Kill(head);
        }
    }

    private struct Waiting
    {
        public LogIndex Index;
        public HybridTimestamp Timestamp;
        public KeyValueMutation Mutation;
    }
}
