using System.Text;
using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>The keys that a load asks for, 11 bytes each. Gets have their own for each length of values, so that they
/// find the same whatever else has run. The groups share them: a system with one store has as many as ours in
/// all.</summary>
internal sealed class LoadKeys(Workload load, LoadOptions options)
{
    public const int ScanKeys = 100;

    private const int StoredBytesMax = 128 << 20;
    private const int WritersMin = 256;

    /// <summary>Gets how many there are for each group; at least a batch.</summary>
    public int Count => Math.Max(load.Clients.BatchSize, AllCount / options.Groups);

    /// <summary>Gets how many of them calls draw from. Scans leave out an incomplete last hundred.</summary>
    public int DrawnCount => load.Operation == StoreCall.Scan ? Count - (Count % ScanKeys) : Count;

    /// <summary>Gets the range of the keys of write loads.</summary>
    public static KeyRange Written { get; } = KeyRange.Prefix("key");

    private bool AreStored => !load.IsWrite && options.StoredKeys > 0;

    private int AllCount =>
        AreStored ? Math.Min(options.StoredKeys, StoredBytesMax / load.ValueBytes) : options.PutKeys;

    /// <summary>Gets the 100 keys that differ from a key only in its last two digits.</summary>
    /// <remarks>An open range with a limit would be unfair to etcd, which counts all keys of a range.</remarks>
    public static KeyRange ScanAround(ReadOnlyMemory<byte> key) => KeyRange.Prefix(key[..^2]);

    /// <summary>Creates a value that does not compress.</summary>
    public static byte[] RandomValue(int bytes)
    {
        byte[] value = new byte[bytes];
        Random.Shared.NextBytes(value);
        return value;
    }

    /// <summary>Gets the second key that a transaction writes.</summary>
    public static byte[] PartnerOf(ReadOnlySpan<byte> key) => [.. key, (byte)'+'];

    /// <summary>Makes a key that of a number below <see cref="Count"/>, in the group of a client.</summary>
    public void Number(byte[] key, int client, int number) => ((number * options.Groups) + (client % options.Groups))
        .TryFormat(key.AsSpan(AreStored ? ^6.. : ^8..), out _, AreStored ? "d6" : "d8");

    /// <summary>Gets a key, whose number <see cref="Number"/> changes.</summary>
    public byte[] NewKey() => Encoding.ASCII.GetBytes(AreStored ? $"{load.ValueBytes:x5}000000" : "key00000000");

    /// <summary>Writes the keys that gets are to find into each store.</summary>
    /// <exception cref="InvalidOperationException">A put failed.</exception>
    public async Task StoreAsync(ILoadedSystem system)
    {
        if (!AreStored)
        {
            return;
        }

        // Clients take turns at the stores.
        int writersOfStore = (WritersMin + options.Groups - 1) / options.Groups;
        ClientShape writers = new(writersOfStore * options.Groups, 0);
        using IClients clients = await system.ConnectAsync(new Workload(StoreCall.Put, writers, load.ValueBytes));
        await Task.WhenAll(Enumerable.Range(0, writers.Clients).Select(async client =>
        {
            byte[] key = NewKey();
            for (int number = client / options.Groups; number < Count; number += writersOfStore)
            {
                Number(key, client, number);
                if (!await clients.PutAsync(client, key, RandomValue(load.ValueBytes)))
                {
                    throw new InvalidOperationException($"{system.Name} didn't store key {number} for the gets.");
                }
            }
        }));
    }
}
