using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Records;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Writes a store or log in the format of release 0.2, and keeps a model of its rows.</summary>
internal sealed class LegacyGroup : IRecordVisitor, IDisposable
{
    private readonly IFileSystem _files;
    private readonly IRecordLog _log;
    private readonly SortedDictionary<string, Version> _live = new(StringComparer.Ordinal);
    private readonly List<long> _voids = [];
    private long _sequence;
    private long _lastAddress;

    public LegacyGroup(IFileSystem files, string directory, IRecordLogFactory records)
    {
        (_files, Directory) = (files, directory);
        RecordLogOptions options = new()
        {
            Directory = $"{directory}/values",
            PageSizeBits = 14,
            MemorySizeBits = 15,
            SegmentSizeBits = 15,
            SectorBytes = 512,
        };
        _log = records.Open(files, options, this, out _);
    }

    public string Directory { get; }

    public long Index { get; private set; }

    public bool IsSwapped { get; init; }

    public IEnumerable<string> Rows => _live.Values.Select(row => Describe(
        new(row.Key, row.Value, new(row.Index), new(row.Index * 7)) { Space = row.Space, Revisions = row.Revisions }));

    public static string Describe(KeyValueRecord row) =>
        $"{row.Space} {Convert.ToHexString(row.Key.Span)} {row.Version.Value} {row.Timestamp.Value} {row.Revisions} "
        + Convert.ToBase64String(row.Value.Span);

    /// <summary>Puts a key, or deletes it if there is no value.</summary>
    public void Write(KeySpace space, byte[] key, byte[]? value, long? index = null)
    {
        Version version = new(space, key, value, index ?? ++Index);
        string name = $"{(int)space}{Convert.ToHexString(key)}";
        (_live[name], _lastAddress) = (version, Append(version));
        if (value is null)
        {
            _live.Remove(name);
        }
    }

    /// <summary>Writes puts, deletes, copies of a compaction, void ranges and an uncommitted tail.</summary>
    public void WriteRandomly(Random random, int operations, bool isLog)
    {
        long position = 1;
        for (int i = 0; i < operations; i++)
        {
            (KeySpace space, byte[] key) = ((KeySpace)random.Next(3), [2, (byte)random.Next(1 + (operations / 10))]);
            byte[] value = new byte[random.Next(20) == 0 ? 5000 : random.Next(300)];
            random.NextBytes(value);
            switch (random.Next(8))
            {
                case 0:
                    Write(space, key, null);
                    break;
                case 1 when _live.Count > 0:
                    _lastAddress = Append(_live.Values.ElementAt(random.Next(_live.Count)));
                    break;
                case 2:
                    _voids.AddRange(Append(new(space, key, value, Index + 1)), _log.TailAddress);
                    break;
                case 3 or 4:
                    Write(isLog ? KeySpace.User : KeySpace.System, StreamBounds.KeyOf(position++), value);
                    break;
                default:
                    Write(space, key, value);
                    break;
            }

            if (i == operations / 2)
            {
                Checkpoint();
            }
        }

        Checkpoint();
        Append(new(KeySpace.User, [9], [9], Index + 1));
        _log.Flush();
    }

    public void Checkpoint(int extraKeys = 0)
    {
        _log.Flush();
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        long[] numbers = [3, ++_sequence, 1, Index, Index * 7, _log.TailAddress, _lastAddress, _live.Count + extraKeys];
        Array.ForEach(numbers, writer.Write);
        writer.Write(_voids.Count / 2);
        writer.Write("sessions".Length);
        _voids.ForEach(writer.Write);
        writer.Write("sessions"u8);
        writer.Write("head"u8);
        writer.Write(IsSwapped);
        Span<byte> file = stream.ToArray();
        BinaryPrimitives.WriteUInt32LittleEndian(file[4..], ~Crc32C.Append(Crc32C.Append(~0u, file[..4]), file[8..]));
        AtomicFile.Replace(_files, $"{Directory}/{CheckpointFiles.NameOf(_sequence)}", file);
    }

    public void Visit(long address, ReadOnlySpan<byte> payload) => Assert.Fail("The value log must be new.");

    public void Dispose() => _log.Dispose();

    private long Append(Version version)
    {
        int space = IsSwapped ? 2 - (int)version.Space : (int)version.Space;
        Span<byte> head = stackalloc byte[ValueRecord.HeaderBytes + KeyRevisions.Bytes];
        head[0] = (byte)((version.Value is null ? 2 : 1) | (version.Revisions.IsEmpty ? 0 : 4) | (space << 3));
        BinaryPrimitives.WriteInt32LittleEndian(head[1..], version.Key.Length);
        BinaryPrimitives.WriteInt64LittleEndian(head[5..], version.Index);
        BinaryPrimitives.WriteInt64LittleEndian(head[13..], version.Index * 7);
        version.Revisions.Write(head[ValueRecord.HeaderBytes..]);
        return _log.Append(
            version.Revisions.IsEmpty ? head[..ValueRecord.HeaderBytes] : head,
            [.. version.Key, .. version.Value ?? []]);
    }

    private sealed record Version(KeySpace Space, byte[] Key, byte[]? Value, long Index)
    {
        public KeyRevisions Revisions => Index % 2 == 0 ? default : new(1, Index, 2, -Index);
    }
}
