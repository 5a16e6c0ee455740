using Replication.Groups.Resources;
using Replication.Sessions;

namespace Replication.Runtime;

/// <summary>A node's turn for whole session tables, which count against its budget for sessions.</summary>
internal sealed class SessionTableTurn(SharedMemory sessions) : ISessionTableTurn
{
    private readonly Lock _gate = new();
    private long _bytes;

    public void Run(Action work)
    {
        lock (_gate)
        {
            try
            {
                work();
            }
            finally
            {
                Count(0);
            }
        }
    }

    public void Count(long bytes) => sessions.Update(ref _bytes, bytes);
}
