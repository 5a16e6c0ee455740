namespace Replication.Raft.Tests.Clusters;

/// <summary>The messages of an output as objects, as a driver makes them.</summary>
internal static class OutputMessages
{
    extension(RaftOutput output)
    {
        public List<RaftMessage> Sent => output.Messages.ConvertAll(message => message.ToMessage());

        public List<RaftMessage> SentAfterPersist =>
            output.MessagesAfterPersist.ConvertAll(message => message.ToMessage());
    }
}
