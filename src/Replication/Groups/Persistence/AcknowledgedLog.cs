using Replication.Hosting;
using Replication.Raft;

namespace Replication.Groups.Persistence;

/// <summary>What this node had acknowledged, as its leader remembers it: a log that ends before was put back to an
/// older copy.</summary>
internal static class AcknowledgedLog
{
    /// <summary>Compares the log with a message of its leader.</summary>
    /// <param name="group">The name of the group.</param>
    /// <param name="message">The message; only heartbeats tell anything.</param>
    /// <param name="status">This node's state before the message.</param>
    /// <exception cref="DataDirectoryException">Something that was durable here, and was told so, is gone.</exception>
    /// <remarks>
    /// A heartbeat names no entry that this node has not acknowledged in the leader's term. The term was durable by
    /// then, and only a leader of a later one may have entries removed: neither lateness nor repetition of messages,
    /// nor a truncation, a snapshot or a crash makes a node fall behind that.
    /// </remarks>
    public static void Check(string group, RaftMessage message, in RaftStatus status)
    {
        if (message is not Heartbeat { CommitIndex: { Value: > 0 } held } || message.Term < status.CurrentTerm)
        {
            return;
        }

        if (message.Term > status.CurrentTerm || held > status.LastLogId.Index)
        {
            throw new DataDirectoryException(
                $"Group {group}: the log of node {message.To} ends at entry {status.LastLogId.Index} in term "
                    + $"{status.CurrentTerm}, but the node had acknowledged entry {held} to node {message.From} in "
                    + $"term {message.Term}: its disk was restored from an older copy, or lost flushed writes. The "
                    + "node stops, since it may have lost votes too. Restore the newer directory, or "
                    + $"{DataDirectory.WhatToDoAfterRollback}.")
            {
                IsRollback = true,
            };
        }
    }
}
