using Replication.Storage.Files;

namespace Replication.Grpc.Serving;

/// <summary>How many connections a node can afford, besides those of peers.</summary>
/// <param name="Clients">The most connections that may make calls.</param>
/// <param name="Spare">Further connections for handshakes and health checks.</param>
/// <param name="Source">The limit that determines <paramref name="Clients"/>, for messages.</param>
internal sealed record ConnectionBudget(int Clients, int Spare, string Source)
{
    /// <summary>The heap of an idle HTTP/2 connection that has served a call, measured as 66 KiB. TLS takes about
    /// 90 KiB more outside the heap, from the part of the memory limit that is left to the runtime.</summary>
    private const int BytesPerConnection = 68 << 10;

    /// <summary>Gives connections half of the available descriptors and an eighth of the memory.</summary>
    /// <param name="configured">The user's limit, which replaces the one from memory; 0 for none.</param>
    /// <param name="fileLimit">The limit on open files.</param>
    /// <param name="otherFiles">The open files that are not such connections.</param>
    /// <param name="memoryBytes">The limit on the heap.</param>
    public static ConnectionBudget From(int configured, int fileLimit, int otherFiles, long memoryBytes)
    {
        ConnectionBudget files = Split((fileLimit - otherFiles) / 2, $"the open-file limit of {fileLimit} (ulimit -n)");
        ConnectionBudget memory =
            Split(memoryBytes / 8 / BytesPerConnection, $"the memory limit of {memoryBytes >> 20} MiB");
        ConnectionBudget wanted = configured == 0
            ? memory
            : memory with { Clients = configured, Source = nameof(GrpcTransportOptions.MaxClientConnections) };
        return (files.Clients < wanted.Clients ? files : wanted) with { Spare = Math.Min(files.Spare, memory.Spare) };
    }

    /// <summary>Computes the budget from the current limits and usage of this process.</summary>
    /// <param name="configured">The user's limit; 0 for none.</param>
    /// <param name="connections">The open connections that the budget covers.</param>
    public static ConnectionBudget OfProcess(int configured, int connections)
    {
        long memory = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        if (OpenFileLimit.Read() is { } limit)
        {
            int open = Directory.EnumerateFileSystemEntries("/proc/self/fd").Count();
            return From(configured, limit, Math.Max(0, open - connections), memory);
        }

        return From(configured, int.MaxValue, 0, memory);
    }

    private static ConnectionBudget Split(long total, string source)
    {
        long spare = Math.Clamp(total / 4, 8, 256);
        return new ConnectionBudget((int)Math.Clamp(total - spare, 1, int.MaxValue), (int)spare, source);
    }
}
