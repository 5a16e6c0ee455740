using Replication.Raft;

namespace Replication.Primitives;

/// <summary>The copy rules that callers and groups both know.</summary>
internal static class CopyRules
{
    /// <summary>Gets the rule that stands for every voter with data, whoever those are when the leader responds.
    /// </summary>
    public static CopyRule AllVoters { get; } = new(Membership.MembersMax, Membership.MembersMax);
}
