using System.Collections.Concurrent;
using System.Security.Cryptography;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Storage.Encrypting;

namespace Replication.Tests.Encrypting;

/// <summary>A key service in memory.</summary>
internal sealed class TestKeys : IKeyWrapper
{
    public TestKeys() => CurrentKeyId = Rotate();

    public ConcurrentDictionary<string, MasterKey> All { get; } = [];

    public string CurrentKeyId { get; private set; }

    public bool IsDown { get; set; }

    public string Rotate()
    {
        MasterKey key = new(RandomNumberGenerator.GetBytes(32));
        All[key.Id] = key;
        return CurrentKeyId = key.Id;
    }

    public WrappedKey Wrap(byte[] dataKey) => Find(CurrentKeyId).Wrap(dataKey, Entropy.Secure);

    /// <summary>Unlocks a disk, or turns encryption on.</summary>
    public EncryptedFileSystem Open(IFileSystem disk)
    {
        byte[] fresh = RandomNumberGenerator.GetBytes(32);
        return new(disk, KeyRing.Exists(disk) && KeyRing.ReadKey(disk) is var key
            ? KeyRing.Open(disk, Find(key.KeyId).Unwrap(key), Entropy.Secure)
            : KeyRing.Create(disk, fresh, Wrap(fresh), Entropy.Secure));
    }

    public ValueTask<WrappedKey> WrapAsync(ReadOnlyMemory<byte> dataKey, CancellationToken cancellationToken) =>
        new(Wrap(dataKey.ToArray()));

    public ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken cancellationToken) =>
        new(Find(key.KeyId).Unwrap(key));

    private MasterKey Find(string id) => IsDown ? throw new IOException("The key service is down.") : All[id];
}
