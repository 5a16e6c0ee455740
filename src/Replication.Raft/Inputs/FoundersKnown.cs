namespace Replication.Raft.Inputs;

/// <summary>A core that started without <see cref="RaftConfig.Founders"/> learns them. Ignored once it has members or
/// a log.</summary>
/// <param name="founders">The group's first members, this node among them. Every later start must have them in its
/// settings.</param>
internal sealed class FoundersKnown(Membership founders) : RaftInput
{
    /// <summary>Gets the first members.</summary>
    public Membership Founders { get; } = founders;
}
