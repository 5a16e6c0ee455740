using System.Text;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Payloads;

namespace Replication.Storage.Encrypting;

/// <summary>A group's file, stored as a header with a random salt and then encrypted pages. The file's key depends on
/// the header and the group, and each page is bound to its number.</summary>
/// <remarks>A write encrypts every page that it touches again, with a new nonce, so a crash may damage that page's
/// older bytes. This suits files that have checksums and are complete before they are used, but not logs.</remarks>
internal sealed class EncryptedFile(IFile stored, string path, KeyRing keys) : IFile
{
    public const int HeaderBytes = 32;
    public const int PageBytes = 4096;
    public const int StoredPageBytes = PageBytes + Cipher.Overhead;

    private const int PagesPerCall = 63;

    private Cipher? _cipher;

    public long Length
    {
        get
        {
            (long pages, long rest) = Math.DivRem(Math.Max(0, stored.Length - HeaderBytes), StoredPageBytes);
            return (pages * PageBytes) + Math.Max(0, rest - Cipher.Overhead);
        }
    }

    private static ReadOnlySpan<byte> Mark => "RCRYPT\0\u0001"u8;

    public static bool IsPlain(IFile stored)
    {
        Span<byte> start = stackalloc byte[Mark.Length];
        return !Mark.StartsWith(start[..stored.Read(0, start)]);
    }

    public int Read(long offset, Span<byte> destination)
    {
        int done = 0;
        while (done < destination.Length && ReadPages(offset + done, destination[done..]) is > 0 and int read)
        {
            done += read;
        }

        return done;
    }

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        if (source.IsEmpty)
        {
            return;
        }

        long length = Length;
        if (length == 0)
        {
            byte[] header = [.. Mark, .. keys.Entropy.Next(HeaderBytes - Mark.Length)];
            stored.Write(0, header);
            _cipher = CipherOf(header);
        }

        // The chunks of a transfer arrive in any order, and a gap must read as zeros.
        while (length < offset)
        {
            length += WritePages(length, new byte[Math.Min(offset - length, 16 * PageBytes)], length);
        }

        for (int done = 0; done < source.Length;)
        {
            done += WritePages(offset + done, source[done..], length);
        }
    }

    public void Sync() => stored.Sync();

    public void DropCache() => stored.DropCache();

    public void SetLength(long length) => throw new NotSupportedException("An encrypted file cannot be resized.");

    public void Dispose()
    {
        stored.Dispose();
        _cipher?.Dispose();
    }

    private static long OffsetOf(long page) => HeaderBytes + (page * StoredPageBytes);

    private static (long First, int Skip, int Count) PagesOf(long offset, int bytes)
    {
        (long first, long skip) = Math.DivRem(offset, PageBytes);
        return (first, (int)skip, (int)Math.Min(PagesPerCall, (skip + bytes + PageBytes - 1) / PageBytes));
    }

    private int ReadPages(long offset, Span<byte> destination)
    {
        (long page, int skip, int count) = PagesOf(offset, destination.Length);
        byte[] buffer = BlockBuffers.Rent(count * StoredPageBytes);
        Span<byte> rest = buffer.AsSpan(0, stored.Read(OffsetOf(page), buffer.AsSpan(0, count * StoredPageBytes)));
        Span<byte> scratch = stackalloc byte[PageBytes];
        int done = 0;
        for (; rest.Length - Cipher.Overhead > skip; page++, skip = 0)
        {
            Span<byte> block = rest[..Math.Min(rest.Length, StoredPageBytes)];
            Span<byte> plain = scratch[..(block.Length - Cipher.Overhead)];
            if (!GetCipher().TryDecrypt(block, page, plain))
            {
                throw new StorageCorruptedException(
                    path, OffsetOf(page), "an encrypted page is damaged, altered or out of place.");
            }

            int taken = Math.Min(plain.Length - skip, destination.Length - done);
            plain.Slice(skip, taken).CopyTo(destination[done..]);
            done += taken;
            rest = rest[block.Length..];
        }

        BlockBuffers.Return(buffer);
        return done;
    }

    private int WritePages(long offset, ReadOnlySpan<byte> source, long length)
    {
        (long first, int skip, int count) = PagesOf(offset, source.Length);
        byte[] buffer = BlockBuffers.Rent(count * StoredPageBytes);
        Span<byte> merged = stackalloc byte[PageBytes];
        (int done, int filled) = (0, 0);
        for (long page = first; page < first + count; page++, skip = 0)
        {
            scoped ReadOnlySpan<byte> plain = source.Slice(done, Math.Min(PageBytes - skip, source.Length - done));
            done += plain.Length;
            int existing = (int)Math.Clamp(length - (page * PageBytes), 0, PageBytes);
            if (skip > 0 || plain.Length < existing)
            {
                ReadOrClear(page, merged[..existing]);
                plain.CopyTo(merged[skip..]);
                plain = merged[..Math.Max(existing, skip + plain.Length)];
            }

            GetCipher().Encrypt(plain, page, buffer.AsSpan(filled, plain.Length + Cipher.Overhead));
            filled += plain.Length + Cipher.Overhead;
        }

        stored.Write(OffsetOf(first), buffer.AsSpan(0, filled));
        BlockBuffers.Return(buffer);
        return done;
    }

    // A resumed transfer writes over pages that a crash tore. If bytes stay missing, the file's own checksums fail.
    private void ReadOrClear(long page, Span<byte> plain)
    {
        try
        {
            _ = ReadPages(page * PageBytes, plain);
        }
        catch (StorageCorruptedException)
        {
            plain.Clear();
        }
    }

    private Cipher GetCipher()
    {
        if (_cipher is null)
        {
            byte[] header = new byte[HeaderBytes];
            _ = stored.Read(0, header);
            _cipher = CipherOf(header);
        }

        return _cipher;
    }

    // Files are renamed, also from snapshots/ID to groups/ID, so only the ID of the path is bound.
    private Cipher CipherOf(byte[] header)
    {
        string group = PayloadName.IsOne(path) ? PayloadName.GroupIn(path) : path.Split('/')[1];
        return keys.CipherFor([.. "file"u8, .. header, .. Encoding.UTF8.GetBytes(group)]);
    }
}
