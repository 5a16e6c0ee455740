using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>A message that the core wants sent. The driver converts it once, with <see cref="ToMessage"/> or
/// <see cref="WithEntries"/>.</summary>
/// <remarks>Immutable, so it may be kept after the next step and passed to other threads.</remarks>
public readonly struct OutgoingMessage
{
    private readonly OutgoingKind _kind;
    private readonly RaftMessage? _made;

    internal OutgoingMessage(OutgoingKind kind) => _kind = kind;

    // Votes, hand-overs and refusals are rare, and objects from the start.
    internal OutgoingMessage(RaftMessage message) => (_made, To) = (message, message.To);

    /// <inheritdoc cref="RaftMessage.To"/>
    public NodeId To { get; internal init; }

    /// <summary>Gets whether it is an <see cref="AppendEntries"/> whose range isn't empty: the driver then reads
    /// <see cref="FirstIndex"/> to <see cref="LastIndex"/> from its log, for <see cref="WithEntries"/>.</summary>
    public bool NamesEntries => LastIndex > PrevLogId.Index;

    /// <inheritdoc cref="AppendEntries.FirstIndex"/>
    public LogIndex FirstIndex => PrevLogId.Index.Next();

    /// <inheritdoc cref="AppendEntries.LastIndex"/>
    public LogIndex LastIndex { get; internal init; }

    /// <inheritdoc cref="AppendEntries.MayShorten"/>
    public bool MayShorten { get; internal init; }

    /// <inheritdoc cref="AppendEntries.IsForWitness"/>
    public bool IsForWitness { get; internal init; }

    internal NodeId From { get; init; }

    internal Term Term { get; init; }

    internal LogId PrevLogId { get; init; }

    internal Membership? Base { get; init; }

    internal LogIndex CommitIndex { get; init; }

    internal LogIndex CompactionFloor { get; init; }

    internal LogIndex MatchIndex { get; init; }

    internal long Round { get; init; }

    internal TimeSpan Pause { get; init; }

    internal long ReadId { get; init; }

    internal bool Confirmed { get; init; }

    internal LogIndex Index { get; init; }

    /// <summary>Creates the message.</summary>
    /// <returns>The message. An <see cref="AppendEntries"/> has its range, but no entries.</returns>
    /// <exception cref="InvalidOperationException">This is the default value.</exception>
    public RaftMessage ToMessage() => _kind switch
    {
        OutgoingKind.AppendEntries => Append(LastIndex, default),
        OutgoingKind.Acknowledgement =>
            new AppendEntriesReply { From = From, To = To, Term = Term, Success = true, MatchIndex = MatchIndex },
        OutgoingKind.Heartbeat => new Heartbeat
        {
            From = From, To = To, Term = Term, CommitIndex = CommitIndex, Round = Round,
            CompactionFloor = CompactionFloor, Pause = Pause,
        },
        OutgoingKind.HeartbeatReply => new HeartbeatReply { From = From, To = To, Term = Term, Round = Round },
        OutgoingKind.ReadIndexRequest => new ReadIndexRequest { From = From, To = To, Term = Term, ReadId = ReadId },
        OutgoingKind.ReadIndexReply => new ReadIndexReply
        {
            From = From, To = To, Term = Term, ReadId = ReadId, Confirmed = Confirmed, Index = Index,
        },
        _ => _made ?? throw new InvalidOperationException("This is no message of a core, but a default value."),
    };

    /// <summary>Creates the message if <see cref="NamesEntries"/> is true.</summary>
    /// <param name="entries">The headers from <see cref="FirstIndex"/> to <see cref="LastIndex"/>, or at least the
    /// first if <see cref="MayShorten"/> is set. They are not copied, and must not change.</param>
    /// <returns>The message, whose range ends with the last header.</returns>
    /// <exception cref="ArgumentException">It names no entries, or they are too many or too few.</exception>
    public AppendEntries WithEntries(ReadOnlyMemory<EntryHeader> entries)
    {
        LogIndex last = PrevLogId.Index + entries.Length;
        return !entries.IsEmpty && (last == LastIndex || (MayShorten && last < LastIndex))
            ? Append(last, entries)
            : throw new ArgumentException($"{entries.Length} entries are not those of {this}.", nameof(entries));
    }

    /// <inheritdoc/>
    public override string ToString() => _kind == OutgoingKind.Made && _made is null ? "nothing" : $"{ToMessage()}";

    private AppendEntries Append(LogIndex last, ReadOnlyMemory<EntryHeader> entries) => new()
    {
        From = From, To = To, Term = Term, PrevLogId = PrevLogId, LastIndex = last, CommitIndex = CommitIndex,
        CompactionFloor = CompactionFloor, MayShorten = MayShorten, IsForWitness = IsForWitness, Base = Base,
        Entries = entries,
    };
}

/// <summary>What an <see cref="OutgoingMessage"/> becomes.</summary>
internal enum OutgoingKind : byte
{
    /// <summary>The object that it holds.</summary>
    Made,
    AppendEntries,

    /// <summary>An <see cref="AppendEntriesReply"/> that tells of success.</summary>
    Acknowledgement,
    Heartbeat,
    HeartbeatReply,
    ReadIndexRequest,
    ReadIndexReply,
}
