using System.Security.Cryptography;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Storage.Encrypting;

/// <summary>The content of a directory's <see cref="KeyRing"/> file.</summary>
/// <param name="Key">The directory's data key.</param>
/// <param name="FirstSegment">The first WAL segment whose records are encrypted.</param>
/// <param name="HasPlainText">Whether plain files may remain. Once it is false, a plain file counts as damaged.</param>
internal sealed record KeyRingState(WrappedKey Key, long FirstSegment, bool HasPlainText)
{
    /// <summary>The value of <see cref="FirstSegment"/> until the WAL has left its last plain segment.</summary>
    public const long Undecided = long.MaxValue;
}

/// <summary>A directory's data key, from which the keys of all its files are derived. Thread-safe.</summary>
internal sealed class KeyRing
{
    public const string FileName = "encryption";
    public const string Subject = "The data directory";

    private const int Version = 1;

    private readonly Lock _gate = new();
    private readonly IFileSystem _files;
    private volatile KeyRingState _state;

    private KeyRing(IFileSystem files, byte[] dataKey, KeyRingState state, Entropy entropy) =>
        (_files, DataKey, _state, Entropy) = (files, dataKey, state, entropy);

    public byte[] DataKey { get; }

    public Entropy Entropy { get; }

    public KeyRingState State => _state;

    public static bool Exists(IFileSystem files) => files.List("").Contains(FileName);

    /// <summary>Gets whether a node may have stored data in a directory.</summary>
    public static bool IsUsed(IFileSystem files) =>
        files.List("").Any(name => name is DirectoryLayout.Log or DirectoryLayout.Groups or DirectoryLayout.Snapshots);

    public static WrappedKey ReadKey(IFileSystem files) => Decode(AtomicFile.Read(files, FileName, Version)).Key;

    /// <summary>Durably turns encryption on.</summary>
    public static KeyRing Create(IFileSystem files, byte[] dataKey, WrappedKey wrapped, Entropy entropy)
    {
        bool isUsed = IsUsed(files);
        KeyRing ring = new(files, dataKey, new(wrapped, isUsed ? KeyRingState.Undecided : 0, isUsed), entropy);
        ring.Update(state => state);
        return ring;
    }

    /// <exception cref="EncryptionKeyException">The data key is not this directory's.</exception>
    public static KeyRing Open(IFileSystem files, byte[] dataKey, Entropy entropy)
    {
        byte[] content = AtomicFile.Read(files, FileName, Version);
        KeyRing ring = new(files, dataKey, Decode(content), entropy);
        if (!CryptographicOperations.FixedTimeEquals(content, ring.Encode(ring.State)))
        {
            throw new EncryptionKeyException(
                $"{Subject} does not match master key {ring.State.Key.KeyId}. Either that id now names another key, "
                + $"or the file '{FileName}' has been altered.");
        }

        // The last process may have been killed between the rename and its sync.
        files.SyncDirectory("");
        return ring;
    }

    /// <summary>Makes a change durable, and only then shows it in <see cref="State"/>.</summary>
    public void Update(Func<KeyRingState, KeyRingState> change)
    {
        lock (_gate)
        {
            KeyRingState next = change(_state);
            AtomicFile.Write(_files, FileName, Version, Encode(next));
            _state = next;
        }
    }

    public Cipher CipherFor(byte[] purpose) => new(Cipher.Derive(DataKey, purpose), Entropy);

    private static KeyRingState Decode(byte[] content)
    {
        try
        {
            using BinaryReader reader = new(new MemoryStream(content));
            WrappedKey key = new(
                reader.ReadString(), reader.ReadBytes(Math.Clamp(reader.ReadInt32(), 0, content.Length)));
            return new(key, reader.ReadInt64(), reader.ReadBoolean());
        }
        catch (Exception error) when (error is IOException or FormatException)
        {
            throw new StorageCorruptedException(FileName, 0, "the file is malformed. Replace the node.");
        }
    }

    private byte[] Encode(KeyRingState state)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(state.Key.KeyId);
        writer.Write(state.Key.Bytes.Length);
        writer.Write(state.Key.Bytes.Span);
        writer.Write(state.FirstSegment);
        writer.Write(state.HasPlainText);
        writer.Write(HMACSHA256.HashData(Cipher.Derive(DataKey, [.. "state"u8]), stream.ToArray()));
        return stream.ToArray();
    }
}
