using Replication.Errors;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;
using Replication.Storage.Records;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Builds the state of a checkpoint from the records of the value log, in the order of their addresses: the
/// last one of a key counts.</summary>
/// <param name="checkpoint">What the checkpoint file says.</param>
/// <param name="directory">The value log's directory, for errors.</param>
/// <param name="beside">Does an act beside this thread and gives what waits for its end, errors included, so that the
/// next records of a long log are read meanwhile; null for one after the other.</param>
internal sealed class ValueLogRestore(Checkpoint checkpoint, string directory, Func<Action, Action>? beside = null)
    : IRecordVisitor
{
    private RestoredBatch _batch = new();
    private RestoredBatch? _taken;
    private Action? _waitForTaken;
    private long _lastAddress = -1;
    private int _nextVoid;

    /// <summary>Gets the keys with their values.</summary>
    public VersionTree Tree { get; } = new();

    /// <summary>Gets the tree of each key space.</summary>
    public VersionTree[] Trees => field ??= [Tree, new() { Nodes = Tree.Nodes }, new() { Nodes = Tree.Nodes }];

    /// <summary>Gets the number and total length of the keys in each key space.</summary>
    public (long Keys, long Bytes)[] Sizes { get; } = new (long, long)[3];

    public int LargestValueBytes { get; private set; }

    /// <summary>Gets how many keys there are.</summary>
    public long LiveKeys { get; private set; }

    /// <summary>Gets whether the log holds records that the checkpoint doesn't.</summary>
    public bool HasRecordsBeyond { get; private set; }

    /// <summary>Gets the restored versions, in order of address.</summary>
    public LandedVersions Landed { get; } = new();

    /// <inheritdoc/>
    public void Visit(long address, ReadOnlySpan<byte> payload)
    {
        if (address >= checkpoint.EndAddress)
        {
            HasRecordsBeyond = true;
            _batch.Bytes += payload.Length;
            return;
        }

        if (IsVoid(address))
        {
            _batch.Bytes += payload.Length;
            return;
        }

        _lastAddress = address;
        if (!ValueRecord.TryRead(payload, out ValueRecord record) || record.Index > checkpoint.Id.Index)
        {
            throw Corrupted(address, "the record does not belong to this checkpoint");
        }

        ReadOnlySpan<byte> rest = payload[record.KeyAt..];
        _batch.Add(record, rest[..record.KeyBytes], rest.Length - record.KeyBytes, address);
        if (_batch.IsFull)
        {
            TakeBatchBeside();
        }
    }

    /// <summary>Checks that nothing below the checkpoint is missing, and finishes the list of what the log
    /// holds.</summary>
    /// <param name="begin">The address of the log's first record.</param>
    /// <param name="tail">The address after its last one.</param>
    /// <param name="report">What opening it found.</param>
    public void Finish(long begin, long tail, RecordLogReport report)
    {
        string place = report.CutFile ?? directory;
        long offset = report.CutFile is null ? tail : report.CutOffset;
        bool lastIsMissing = checkpoint.LastRecordAddress >= begin
            && checkpoint.LastRecordAddress > 0
            && _lastAddress != checkpoint.LastRecordAddress;
        if (lastIsMissing || tail < checkpoint.EndAddress)
        {
            throw new StorageCorruptedException(
                place,
                offset,
                $"records below address {checkpoint.EndAddress} that checkpoint {checkpoint.Id} holds are missing. "
                + StorageCorruptedException.WhatToDo);
        }

        TakeRest();
        if (LiveKeys != checkpoint.LiveKeys)
        {
            throw new StorageCorruptedException(
                place,
                offset,
                $"the value log gives {LiveKeys} keys, checkpoint {checkpoint.Id} holds {checkpoint.LiveKeys}. "
                + StorageCorruptedException.WhatToDo);
        }
    }

    /// <summary>Creates the writer of each key space.</summary>
    public MutationWriter[] CreateWriters(ValueLedger ledger, VersionWindow window) =>
    [
        .. Sizes.Select((size, at) => new MutationWriter(Trees[at], ledger, window, size.Keys, size.Bytes)
        {
            Space = (KeySpace)at,
            LargestValueBytes = LargestValueBytes,
        }),
    ];

    /// <summary>Takes in what was visited last.</summary>
    public void TakeRest()
    {
        _batch.SortByKeys();
        WaitForTaken();
        Take(_batch);
    }

    private void TakeBatchBeside()
    {
        // Here, since to read a batch takes less time than to take one in.
        _batch.SortByKeys();
        WaitForTaken();
        RestoredBatch full = _batch;
        _batch = _taken ?? new RestoredBatch();
        _taken = full;
        _waitForTaken = beside?.Invoke(() => Take(full));
        if (_waitForTaken is null)
        {
            Take(full);
        }
    }

    private void WaitForTaken()
    {
        Action? wait = _waitForTaken;
        _waitForTaken = null;
        wait?.Invoke();
    }

    private void Take(RestoredBatch batch)
    {
        LandedChunk[] chunks = new LandedChunk[LandedChunk.CountFor(batch.Count)];
        for (int at = 0; at < chunks.Length; at++)
        {
            int length = Math.Min(LandedChunk.Places, batch.Count - (at * LandedChunk.Places));
            chunks[at] = new LandedChunk(length, Landed.End);
            Landed.Add(chunks[at]);
        }

        for (int rank = 0; rank < batch.Count; rank++)
        {
            int at = batch.InOrderOfKeys[rank];
            LandedChunk chunk = chunks[at / LandedChunk.Places];
            if (batch[at].Head.IsTombstone)
            {
                Remove(batch[at].Head.Space, batch.KeyOf(at));
            }
            else
            {
                chunk.List(at % LandedChunk.Places, Put(batch[at], batch.KeyOf(at)));
            }
        }

        Landed.Bytes += batch.Bytes;
        Array.ForEach(chunks, chunk => chunk.ReleaseIfEmpty());
        batch.Clear();
    }

    private KeyVersion Put(in RestoredBatch.Record record, ReadOnlySpan<byte> key)
    {
        ref KeyVersion? slot = ref TreeOf(record.Head.Space).SlotOfMany(key, out byte[] stored);
        if (slot is null)
        {
            Count(record.Head.Space, key.Length, 1);
        }
        else
        {
            if (slot.Index > record.Head.Index)
            {
                throw Corrupted(record.Address,
                    $"a version of entry {record.Head.Index} follows one of entry {slot.Index} of the same key");
            }

            Landed.Unlist(slot);
        }

        LargestValueBytes = Math.Max(LargestValueBytes, record.ValueBytes);
        slot = new KeyVersion(stored, record.ValueBytes, record.Head.Index, record.Head.Timestamp)
        {
            Address = record.Address,
            BytesBefore = record.BytesBefore,
            Space = record.Head.Space,
            Revisions = record.Head.Revisions,
        };
        return slot;
    }

    private VersionTree TreeOf(KeySpace space) => Trees[(int)space];

    private void Count(KeySpace space, int keyBytes, int change)
    {
        LiveKeys += change;
        Sizes[(int)space].Keys += change;
        Sizes[(int)space].Bytes += change * keyBytes;
    }

    private void Remove(KeySpace space, ReadOnlySpan<byte> key)
    {
        if (VersionTree.Find(TreeOf(space).Root, key) is { } version)
        {
            Landed.Unlist(version);
            TreeOf(space).Remove(key);
            Count(space, key.Length, -1);
        }
    }

    private bool IsVoid(long address)
    {
        while (_nextVoid < checkpoint.Voids.Count && address >= checkpoint.Voids[_nextVoid].To)
        {
            _nextVoid++;
        }

        return _nextVoid < checkpoint.Voids.Count && address >= checkpoint.Voids[_nextVoid].From;
    }

    private StorageCorruptedException Corrupted(long address, string reason) =>
        new(directory, address, $"{reason}. {StorageCorruptedException.WhatToDo}");
}
