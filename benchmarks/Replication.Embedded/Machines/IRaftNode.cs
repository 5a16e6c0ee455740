namespace Replication.Embedded.Machines;

/// <summary>A node of either library. It lives as long as its process.</summary>
internal interface IRaftNode
{
    /// <summary>Long enough that a busy machine causes no election.</summary>
    const int ElectionMilliseconds = 2000;

    bool IsLeader { get; }

    /// <summary>Completes when the command is committed and applied on this node; otherwise throws.</summary>
    ValueTask ProposeAsync(ReadOnlyMemory<byte> command);
}
