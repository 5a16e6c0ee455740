using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>A message between two nodes, for one group. A transport encodes it with
/// <see cref="PeerMessageCodec"/>.</summary>
public abstract class PeerMessage
{
    private protected PeerMessage(GroupId group)
    {
        Group = group;
    }

    /// <summary>Gets the group.</summary>
    public GroupId Group { get; }

    /// <summary>Gets whether it carries entries, forwarded writes or snapshot data. Queue such messages separately, so
    /// that they do not delay votes and heartbeats.</summary>
    public abstract bool IsBulk { get; }

    /// <summary>Gets about how many bytes it takes on the wire.</summary>
    public abstract int SizeBytes { get; }

    /// <summary>Retains its pooled buffers, for a user that keeps it beyond the current call.</summary>
    internal virtual void Retain()
    {
    }

    /// <summary>Releases its pooled buffers.</summary>
    internal virtual void Release()
    {
    }
}

/// <summary>A message of the Raft core, with the payloads of its entries if it is an AppendEntries.</summary>
internal sealed class RaftPeerMessage : PeerMessage
{
    private readonly LogEntry[] _entries;
    private readonly bool _isPooled;

    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="message">The core's message.</param>
    /// <param name="entries">The entries of an AppendEntries, as many as its headers; otherwise empty.</param>
    public RaftPeerMessage(GroupId group, RaftMessage message, IReadOnlyList<LogEntry> entries)
        : base(group)
    {
        Message = message;
        _entries = entries as LogEntry[] ?? [.. entries];
        int size = 64;
        foreach (ref readonly LogEntry entry in EntrySpan)
        {
            size += entry.Payload.Length + 24;
            HasCommands |= entry.Kind is EntryKind.Command or EntryKind.CommandWithheld;
            _isPooled |= PooledBuffer.IsPooled(entry.Payload);
        }

        SizeBytes = size;
    }

    /// <summary>Gets the core's message.</summary>
    public RaftMessage Message { get; }

    /// <summary>Gets the entries.</summary>
    public IReadOnlyList<LogEntry> Entries => _entries;

    /// <inheritdoc/>
    /// <remarks>An empty AppendEntries asks whether the earlier ones arrived, so it must stay behind them. If it passed
    /// them on a slow line, the follower would refuse it, and the leader would send them all again.</remarks>
    public override bool IsBulk => _entries.Length > 0 || Message is AppendEntries;

    /// <inheritdoc/>
    public override int SizeBytes { get; }

    /// <summary>Gets whether any entry is a command.</summary>
    internal bool HasCommands { get; }

    /// <summary>Gets the entries without copies of them.</summary>
    internal ReadOnlySpan<LogEntry> EntrySpan => _entries;

    private ReadOnlySpan<LogEntry> Pooled => _isPooled ? _entries : [];

    internal override void Retain()
    {
        foreach (ref readonly LogEntry entry in Pooled)
        {
            PooledBuffer.Retain(entry.Payload);
        }
    }

    internal override void Release()
    {
        foreach (ref readonly LogEntry entry in Pooled)
        {
            PooledBuffer.Release(entry.Payload);
        }
    }
}

/// <summary>A proposal made at a follower, on its way to the leader.</summary>
internal sealed class ForwardedProposal : PeerMessage
{
    /// <summary>Gets the W3C <c>traceparent</c> of a sampled caller.</summary>
    internal string? TraceParent { get; init; }

    /// <summary>Gets where the entry must be before the answer goes out, besides on a majority; null for nowhere
    /// else.</summary>
    public CopyRule? Acknowledgement { get; init; }

    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="requestId">The sender's number for it.</param>
    /// <param name="term">The term of the leader that it is meant for.</param>
    /// <param name="command">The entry's payload.</param>
    public ForwardedProposal(GroupId group, long requestId, Term term, ReadOnlyMemory<byte> command)
        : base(group)
    {
        RequestId = requestId;
        Term = term;
        Command = command;
    }

    /// <summary>Gets the sender's number for it, unique for the life of the sender's process.</summary>
    public long RequestId { get; }

    /// <summary>Gets the term of the leader that it is meant for: a leader of another term refuses it.</summary>
    /// <remarks>
    /// So a copy that the network delivers late can't be executed by a later leader after its sender was told that it
    /// was refused.
    /// </remarks>
    public Term Term { get; }

    /// <summary>Gets the entry's payload.</summary>
    public ReadOnlyMemory<byte> Command { get; }

    /// <inheritdoc/>
    public override bool IsBulk => true;

    /// <inheritdoc/>
    public override int SizeBytes => Command.Length + 32 + (TraceParent?.Length ?? 0);

    internal override void Retain() => PooledBuffer.Retain(Command);

    internal override void Release() => PooledBuffer.Release(Command);
}

/// <summary>The answer to a forwarded proposal.</summary>
internal sealed class ForwardedProposalReply : PeerMessage
{
    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="requestId">The number of the proposal.</param>
    /// <param name="result">How it fared.</param>
    public ForwardedProposalReply(GroupId group, long requestId, in ProposalCompletion result)
        : base(group)
    {
        RequestId = requestId;
        Result = result;
    }

    /// <summary>Gets the number of the proposal.</summary>
    public long RequestId { get; }

    /// <summary>Gets how it fared.</summary>
    public ProposalCompletion Result { get; }

    /// <inheritdoc/>
    public override bool IsBulk => false;

    /// <inheritdoc/>
    public override int SizeBytes => Result.Result.Length + 64;
}
