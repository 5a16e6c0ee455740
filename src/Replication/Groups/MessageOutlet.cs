using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>The messages of one core on their way out: filled with entries, and held back until what they speak of is
/// durable.</summary>
internal sealed class MessageOutlet
{
    private static readonly LogEntry[] NoEntries = [];
    private readonly GroupId _group;
    private readonly GroupLog _log;
    private readonly TurnMessages _messages;
    private readonly int _bytesMax;
    private readonly Queue<Held> _held = new();
    private readonly Queue<EntriesSent> _shortened = new();

    // Peers are mostly sent the same range one after the other: they share its arrays.
    private EntryHeader[] _lastHeaders = [];
    private LogEntry[] _lastEntries = NoEntries;
    private bool _isLastForWitness;

    public MessageOutlet(GroupId group, GroupLog log, TurnMessages messages, int bytesMax)
    {
        _group = group;
        _log = log;
        _messages = messages;
        _bytesMax = bytesMax;
    }

    /// <summary>Gets or sets whether the messages that wait for a flush are held beyond it.</summary>
    public bool IsPaused { get; set; }

    /// <summary>Sends the messages of a step that need not wait for a flush.</summary>
    public void SendImmediate(RaftOutput output)
    {
        for (int i = 0; i < output.Messages.Count; i++)
        {
            OutgoingMessage message = output.Messages[i];
            if (Fill(message) is { } filled)
            {
                _messages.Send(message.To, filled);
            }
        }
    }

    /// <summary>Holds the other messages of a step until its output is durable.</summary>
    /// <param name="output">The step's output.</param>
    /// <param name="durable">The highest durable sequence.</param>
    public void SendWhenDurable(RaftOutput output, long durable)
    {
        for (int i = 0; i < output.MessagesAfterPersist.Count; i++)
        {
            OutgoingMessage message = output.MessagesAfterPersist[i];
            if (Fill(message) is { } filled)
            {
                filled.Retain();
                _held.Enqueue(new Held(filled, message.To, output.PersistSequence));
            }
        }

        if (output.PersistSequence <= durable)
        {
            Release(durable);
        }
    }

    /// <summary>Sends what waited for a sequence, leaving out acknowledgements that a later one repeats.</summary>
    /// <param name="durable">The highest durable sequence.</param>
    public void Release(long durable)
    {
        if (IsPaused)
        {
            return;
        }

        while (_held.TryPeek(out Held held) && held.Sequence <= durable)
        {
            _held.Dequeue();
            if (!_held.TryPeek(out Held next) || next.Sequence > durable || !Repeats(held.Message, next.Message))
            {
                _messages.Send(held.Receiver, held.Message);
            }

            held.Message.Release();
        }
    }

    /// <summary>Gets the next report that fewer entries were sent than the core had named.</summary>
    /// <param name="report">The report.</param>
    /// <returns>Whether there is one.</returns>
    public bool TryTakeShortened(out EntriesSent? report) => _shortened.TryDequeue(out report);

    /// <summary>Lets go of the shared arrays: the log changed, or the turn is over.</summary>
    public void Forget()
    {
        _lastHeaders = [];
        _lastEntries = NoEntries;
    }

    // Acknowledgements are cumulative within a term (thesis §3.5): the later one alone says the same.
    private static bool Repeats(RaftPeerMessage earlier, RaftPeerMessage later) =>
        earlier.Message is AppendEntriesReply { Success: true } first
        && later.Message is AppendEntriesReply { Success: true } second
        && first.To == second.To && first.Term == second.Term && first.MatchIndex <= second.MatchIndex;

    // Null if an entry is damaged. To the core, the message is then lost.
    private RaftPeerMessage? Fill(in OutgoingMessage message) =>
        message.NamesEntries ? FillEntries(message) : new RaftPeerMessage(_group, message.ToMessage(), NoEntries);

    private RaftPeerMessage? FillEntries(in OutgoingMessage append)
    {
        int count = append.MayShorten
            ? _log.Measure(append.FirstIndex, append.LastIndex, _bytesMax).Count
            : checked((int)(append.LastIndex - append.FirstIndex) + 1);
        if (_lastEntries.Length != count || _lastEntries[0].Id.Index != append.FirstIndex
            || _isLastForWitness != append.IsForWitness)
        {
            _isLastForWitness = append.IsForWitness;
            _lastEntries = new LogEntry[count];
            _lastHeaders = new EntryHeader[count];
            for (int i = 0; i < count; i++)
            {
                if (!_log.TryGet(append.FirstIndex + i, out LogEntry entry))
                {
                    Forget();
                    return null;
                }

                _lastEntries[i] = append.IsForWitness ? entry.ForWitness() : entry;
                _lastHeaders[i] = _lastEntries[i].Header;
            }
        }

        AppendEntries filled = append.WithEntries(_lastHeaders);
        if (filled.LastIndex < append.LastIndex)
        {
            _shortened.Enqueue(new EntriesSent(append.To, filled.LastIndex));
        }

        return new RaftPeerMessage(_group, filled, _lastEntries);
    }

    private readonly record struct Held(RaftPeerMessage Message, NodeId Receiver, long Sequence);
}
