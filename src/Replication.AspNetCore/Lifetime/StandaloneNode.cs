using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Lifetime;

/// <summary>The identity of a node without peers. Having none, it can found itself safely.</summary>
internal static class StandaloneNode
{
    public static readonly Guid ClusterId = new("10ca1000-0000-4000-8000-000000000001");

    public static readonly NodeId Id = new(1);

    public static void EnsureInitialized(IFileSystem files)
    {
        if (!DataDirectory.IsInitialized(files))
        {
            // Clients do not dial port 0, so they keep the endpoint that they were given.
            DataDirectory.Initialize(files, ClusterId, Id, [new(Id, new Uri("http://127.0.0.1:0"))], Guid.NewGuid());
        }
    }
}
