using System.Text;
using Replication.Encryption;
using Replication.Primitives;

namespace Replication.Hosting;

/// <summary>Master keys in a text file, one per line. The last one is current. Thread-safe.</summary>
/// <remarks>Every call reads the file again, except from a pipe, and throws <see cref="EncryptionKeyException"/> if it
/// is unreadable or invalid.</remarks>
public sealed class KeyFile : IKeyWrapper
{
    private const int OpenAttempts = 40;
    private const string Heading = "# Master keys; the last one is current. Keep a copy in a safe place.\n"
        + "# Data and backups cannot be read without the key that they were encrypted with.\n";

    private volatile List<MasterKey>? _piped;

    /// <summary>Refers to a key file, without reading it yet.</summary>
    public KeyFile(string path)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        Path = System.IO.Path.GetFullPath(path);
    }

    /// <summary>Gets the full path.</summary>
    public string Path { get; }

    /// <summary>Gets the ids of all keys, oldest first.</summary>
    public IReadOnlyList<string> KeyIds => Read().ConvertAll(key => key.Id);

    /// <inheritdoc/>
    public string CurrentKeyId => Read()[^1].Id;

    /// <summary>Durably creates a file with one random key. On Unix only its owner can read it.</summary>
    /// <exception cref="EncryptionKeyException">The file exists, or cannot be written.</exception>
    public static KeyFile Create(string path)
    {
        KeyFile created = new(path);
        if (File.Exists(created.Path))
        {
            throw new EncryptionKeyException(
                $"'{created.Path}' exists, and a key file is never overwritten. To add a key, use "
                + "'replication keys rotate'.");
        }

        FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return created.Guard("create", () =>
        {
            using FileStream stream = new(created.Path, options);
            created.Append(stream, Heading, Encoding.UTF8);
            new PhysicalFileSystem(System.IO.Path.GetDirectoryName(created.Path)!).SyncDirectory("");
            return created;
        });
    }

    /// <summary>Durably appends a random key, which becomes the current one. All other keys stay.</summary>
    /// <returns>The id of the new key.</returns>
    public string AddKey() => Guard("write", () =>
    {
        // Appending keeps the file's owner and permissions. The lock hides the key from nodes until it is durable.
        using FileStream stream = Open(FileAccess.ReadWrite, FileShare.None);
        byte[] content =
            stream.CanSeek ? BoundedInput.Read(stream) : throw new IOException("It is not a regular file.");
        using StreamReader reader = new(new MemoryStream(content));
        _ = MasterKey.Parse(reader.ReadToEnd(), Path);
        return Append(stream, "", reader.CurrentEncoding);
    });

    /// <inheritdoc/>
    public ValueTask<WrappedKey> WrapAsync(
        ReadOnlyMemory<byte> dataKey, CancellationToken cancellationToken = default) =>
        new(Read()[^1].Wrap(dataKey.Span, Entropy.Secure));

    /// <inheritdoc/>
    public ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        List<MasterKey> keys = Read();
        MasterKey master = keys.Find(each => each.Id == key.KeyId) ?? throw new EncryptionKeyException(
            $"The key file '{Path}' holds only {string.Join(", ", keys.Select(each => each.Id))}. Use a file that "
            + $"has key {key.KeyId}.");
        return new(master.Unwrap(key));
    }

    private List<MasterKey> Read() => _piped ?? Guard("read", () =>
    {
        using FileStream stream = Open(FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        List<MasterKey> keys = MasterKey.Parse(BoundedInput.Text(BoundedInput.Read(stream)), Path);
        _piped = stream.CanSeek ? null : keys;
        return keys;
    });

    private string Append(FileStream stream, string heading, Encoding encoding)
    {
        byte[] secret = Entropy.Secure.Next(Cipher.KeyBytes);
        string id = new MasterKey(secret).Id;
        using PhysicalFile file = new(Path, stream.SafeFileHandle);
        long length = file.Length;
        try
        {
            file.Write(length, encoding.GetBytes($"{heading}\n{Convert.ToBase64String(secret)} # {id}\n"));
            file.Sync();
            return id;
        }
        catch (StorageFailedException)
        {
            file.SetLength(length);
            throw;
        }
    }

    private FileStream Open(FileAccess access, FileShare share)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return new FileStream(Path, FileMode.Open, access, share, bufferSize: 0);
            }
            catch (IOException) when (attempt < OpenAttempts && File.Exists(Path))
            {
                // A reader or a rotation holds the lock.
                Thread.Sleep(50);
            }
        }
    }

    private T Guard<T>(string verb, Func<T> work)
    {
        try
        {
            return work();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or StorageFailedException)
        {
            string reason = Directory.Exists(Path) ? "It is a directory." : error.Message;
            throw new EncryptionKeyException($"Cannot {verb} the key file '{Path}'. {reason}", error);
        }
    }
}
