namespace Replication.Raft.Inputs;

/// <summary>A recovery raises the term, and writes entries as a leader of that term would.</summary>
/// <param name="message">The term and the entries, if any. The log must hold the entry before them.</param>
internal sealed class RecoveryWritten(AppendEntries message) : RaftInput
{
    public AppendEntries Message => message;
}

/// <summary>A witness discards its log, whose committed entries a recovery may have lost.</summary>
/// <param name="start">The last entry of the recovery.</param>
/// <param name="members">The members to assume until a leader sends newer ones.</param>
internal sealed class WitnessRestarted(LogId start, Membership members) : RaftInput
{
    public LogId Start => start;

    public Membership Members => members;
}
