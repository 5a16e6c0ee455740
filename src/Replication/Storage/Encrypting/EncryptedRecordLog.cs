using System.Buffers;
using System.Buffers.Binary;
using Replication.Encryption;
using Replication.Errors;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Records;

namespace Replication.Storage.Encrypting;

/// <summary>Encrypts each record of the WAL with a key of its segment, bound to its address.</summary>
/// <remarks>The log below checksums the ciphertext, so it tells torn writes from damage without a key. A whole record
/// that fails to decrypt is never truncated. Segments before <see cref="KeyRingState.FirstSegment"/> are plain.
/// </remarks>
internal sealed class EncryptedRecordLog : IRecordLog
{
    private readonly RecordLog _log;
    private readonly SegmentCiphers _writing;
    private readonly SegmentCiphers _reading;

    private EncryptedRecordLog(RecordLog log, KeyRing keys, RecordLogOptions options)
    {
        (_log, _writing, _reading) = (log, new(keys, options), new(keys, options));
        PlainBelow = new RecordGeometry(options).SegmentStart(keys.State.FirstSegment);
    }

    /// <summary>Gets the address at which the plain segments end.</summary>
    public long PlainBelow { get; }

    /// <summary>Gets the log of the ciphertext.</summary>
    public RecordLog Stored => _log;

    public long BeginAddress => _log.BeginAddress;

    public long TailAddress => _log.TailAddress;

    public long DurableAddress => _log.DurableAddress;

    /// <summary>Opens a log, which is encrypted if the file system is.</summary>
    public static IRecordLog Open(
        IRecordLogFactory factory, IFileSystem files, RecordLogOptions options, IRecordVisitor visitor,
        out RecordLogReport report)
    {
        IRecordLog opened = factory.Open(files, options, Decrypting(files, options, visitor), out report);
        if (files is not EncryptedFileSystem { Keys: var keys })
        {
            return opened;
        }

        try
        {
            var log = (RecordLog)opened;
            if (keys.State.FirstSegment == KeyRingState.Undecided)
            {
                long first = log.BeginFreshSegment();
                keys.Update(state => state with { FirstSegment = first });
            }

            log.NeverRecycleBefore(keys.State.FirstSegment);
            return new EncryptedRecordLog(log, keys, options);
        }
        catch
        {
            opened.Dispose();
            throw;
        }
    }

    /// <summary>Gives a visitor plain records, whether or not the file system is encrypted.</summary>
    public static IRecordVisitor Decrypting(IFileSystem files, RecordLogOptions options, IRecordVisitor visitor) =>
        files is EncryptedFileSystem encrypted ? new Visitor(new(encrypted.Keys, options), visitor) : visitor;

    public long Append(ReadOnlySpan<byte> head, ReadOnlySpan<byte> body)
    {
        int length = head.Length + body.Length;
        byte[] buffer = ArrayPool<byte>.Shared.Rent((2 * length) + Cipher.Overhead);
        head.CopyTo(buffer);
        body.CopyTo(buffer.AsSpan(head.Length));
        Span<byte> block = buffer.AsSpan(length, length + Cipher.Overhead);
        long address = _log.AddressOfNext(block.Length);
        _writing.At(address).Encrypt(buffer.AsSpan(0, length), address, block);
        Invariant.Check(_log.Append(block, default) == address, "a record lies where it was encrypted for");
        ArrayPool<byte>.Shared.Return(buffer);
        return address;
    }

    public void Read(long address, Span<byte> destination)
    {
        if (_reading.IsPlain(address))
        {
            _log.Read(address, destination);
            return;
        }

        byte[] buffer = ArrayPool<byte>.Shared.Rent(destination.Length + Cipher.Overhead);
        Span<byte> block = buffer.AsSpan(0, destination.Length + Cipher.Overhead);
        _log.Read(address, block);
        _reading.Decrypt(block, address, destination);
        ArrayPool<byte>.Shared.Return(buffer);
    }

    public void Flush() => _log.Flush();

    public IBackgroundWork BeginFlush() => _log.BeginFlush();

    public void TruncatePrefix(long address) => _log.TruncatePrefix(address);

    public void WriteHint() => _log.WriteHint();

    public void Dispose() => _log.Dispose();

    /// <summary>Keeps the cipher of the segment that was used last.</summary>
    private sealed class SegmentCiphers(KeyRing keys, RecordLogOptions options)
    {
        private readonly RecordGeometry _geometry = new(options);
        private volatile Entry? _last;

        public bool IsPlain(long address) =>
            keys.State is { HasPlainText: true } state && _geometry.SegmentOf(address) < state.FirstSegment;

        public Cipher At(long address)
        {
            (Entry? last, long segment) = (_last, _geometry.SegmentOf(address));
            if (last is null || last.Segment != segment)
            {
                last?.Cipher.Dispose();
                byte[] number = new byte[sizeof(long)];
                BinaryPrimitives.WriteInt64LittleEndian(number, segment);
                _last = last = new(segment, keys.CipherFor([.. "log"u8, .. number]));
            }

            return last.Cipher;
        }

        public void Decrypt(ReadOnlySpan<byte> block, long address, Span<byte> plain)
        {
            if (!At(address).TryDecrypt(block, address, plain))
            {
                throw new StorageCorruptedException(
                    SegmentFiles.FileName(options.Directory, _geometry.SegmentOf(address)),
                    _geometry.OffsetInSegment(address),
                    $"an encrypted record is altered or out of place. {StorageCorruptedException.WhatToDo}");
            }
        }

        private sealed record Entry(long Segment, Cipher Cipher);
    }

    private sealed class Visitor(SegmentCiphers ciphers, IRecordVisitor next) : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
            if (ciphers.IsPlain(address))
            {
                next.Visit(address, payload);
                return;
            }

            byte[] buffer = ArrayPool<byte>.Shared.Rent(payload.Length);
            Span<byte> plain = buffer.AsSpan(0, Math.Max(0, payload.Length - Cipher.Overhead));
            ciphers.Decrypt(payload, address, plain);
            next.Visit(address, plain);
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
