using System.Text;
using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>What gets find in one system: all keys, with values of the load's length, whatever ran before.</summary>
internal sealed class StoredKeys(ILoadedSystem system, LoadOptions options)
{
    private const int WritersMin = 256;

    // The length of all values; 0 if they differ, or keys are missing.
    private int _valueBytes;

    /// <summary>Gets a key, whose number <see cref="Number"/> changes.</summary>
    public static byte[] NewKey() => Encoding.ASCII.GetBytes("key00000000");

    /// <summary>Makes a key that of a number below 100,000,000.</summary>
    public static void Number(byte[] key, int number) => number.TryFormat(key.AsSpan(3), out _, "d8");

    /// <summary>Writes the keys, if the load that comes next reads and they are not there.</summary>
    /// <exception cref="InvalidOperationException">A put failed.</exception>
    public async Task PrepareAsync(Workload load)
    {
        if (load.ValueBytes == _valueBytes || options.StoredKeys == 0)
        {
            return;
        }

        _valueBytes = 0;
        if (load.Operation != StoreCall.Put)
        {
            await WriteAllAsync(load.ValueBytes);
            _valueBytes = load.ValueBytes;
        }
    }

    // Clients take turns at the stores, and each store gets every key.
    private async Task WriteAllAsync(int valueBytes)
    {
        int writersOfStore = (WritersMin + options.Groups - 1) / options.Groups;
        ClientShape writers = new(writersOfStore * options.Groups, 0);
        using IClients clients = await system.ConnectAsync(new Workload(StoreCall.Put, writers, valueBytes));
        byte[] value = new byte[valueBytes];
        await Task.WhenAll(Enumerable.Range(0, writers.Clients).Select(async client =>
        {
            byte[] key = NewKey();
            for (int number = client / options.Groups; number < options.StoredKeys; number += writersOfStore)
            {
                Number(key, number);
                if (!await clients.PutAsync(client, key, value))
                {
                    throw new InvalidOperationException($"{system.Name} didn't store key {number} for the gets.");
                }
            }
        }));
    }
}
