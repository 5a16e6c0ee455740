using Replication.Hosting;

namespace Replication.Transport;

/// <summary>What a leader of release 0.5 asks the members of a group while its cluster has no level. It is dropped,
/// and never sent.</summary>
internal sealed class FormatPoll(GroupId group) : PeerMessage(group)
{
    public override bool IsBulk => false;

    public override int SizeBytes => 32;
}
