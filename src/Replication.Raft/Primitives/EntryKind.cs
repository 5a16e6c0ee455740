namespace Replication.Raft.Primitives;

/// <summary>What an entry of the log holds. The numbers are part of the disk and wire formats.</summary>
public enum EntryKind : byte
{
    /// <summary>An entry without a payload. A new leader appends one to commit earlier entries (Raft thesis
    /// §6.4).</summary>
    NoOp = 1,

    /// <summary>A command for the state machine.</summary>
    Command = 2,

    /// <summary>The members of the group from this entry on (Raft thesis §4.1).</summary>
    Membership = 3,

    /// <summary>A command without its payload, as a witness stores it.</summary>
    CommandWithheld = 4,
}
