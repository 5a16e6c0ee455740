namespace Replication.Raft.Primitives;

/// <summary>What an entry of the log holds. The numbers are part of the disk and wire formats.</summary>
public enum EntryKind : byte
{
    /// <summary>
    /// Nothing: the first entry of each new leader, by which it commits what came before (thesis §6.4); and
    /// that by which a leader whose disk hangs tries those of the others.
    /// </summary>
    NoOp = 1,

    /// <summary>A command for the state machine.</summary>
    Command = 2,

    /// <summary>Who belongs to the group from here on (thesis §4.1).</summary>
    Membership = 3,

    /// <summary>A command as a witness has it: without its bytes.</summary>
    CommandWithheld = 4,
}
