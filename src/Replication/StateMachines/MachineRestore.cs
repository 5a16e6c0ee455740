namespace Replication.StateMachines;

/// <summary>Restores a custom state machine, and refuses a restore that skipped a part of the snapshot.</summary>
internal static class MachineRestore
{
    /// <param name="machine">The machine.</param>
    /// <param name="source">The state. It must stay readable if the machine disposes it.</param>
    /// <param name="name">What to call the snapshot in the error.</param>
    /// <exception cref="ReplicationException">The machine left bytes unread.</exception>
    public static void Run(IStateMachine machine, Stream source, string name = "its snapshot")
    {
        machine.RestoreSnapshot(source);
        long unread = 0;
        Span<byte> buffer = stackalloc byte[4096];
        for (int read; (read = source.Read(buffer)) > 0;)
        {
            unread += read;
        }

        if (unread > 0)
        {
            throw new ReplicationException(
                $"{machine.GetType().Name}.RestoreSnapshot left {unread} bytes of {name} unread, so the state would be "
                + "incomplete. The snapshot is intact. Read the stream to its end. It cannot seek, so Length, Position "
                + "and BinaryReader.PeekChar do not work on it.");
        }
    }
}
