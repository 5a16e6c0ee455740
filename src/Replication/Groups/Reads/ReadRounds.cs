using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Reads;

/// <summary>The linearizable reads of a group: gathered, confirmed together by one round, then held until their index
/// is applied.</summary>
/// <remarks>
/// A read needs a round that began after it arrived (thesis §6.4). Rounds overlap, so that it takes one round trip.
/// Behind a round of many the next one waits a little for about as many. A round that no leader confirmed is asked
/// again until each read's time runs out.
/// </remarks>
internal sealed class ReadRounds
{
    public const int MaxRounds = 128;

    // Further rounds keep a distance that grows with their number, so that MaxRounds span a round trip of 280 ms.
    private const int UnspacedRounds = 2;
    private const int RoundsPerSpacing = 16;

    // Each turn looks at every confirmed round. While the state machine is this far behind, further reads share one.
    private const int MaxConfirmed = 256;

    // A search for expired reads visits all reads, so many reads time out in steps of a fiftieth of the timeout.
    private const int MaxExactExpiries = 1024;
    private const int ExpirySteps = 50;

    // A round costs the nodes about what ten calls do. Fewer than the least are not worth a wait, and more than the
    // most would leave processors idle.
    private const int ExpectedMin = 8;
    private const int ExpectedMax = 128;

    // Who comes so much later is not one of the last round's callers.
    private static readonly TimeSpan ExpectedFor = TimeSpan.FromMilliseconds(100);

    private readonly Queue<Round> _asked = new();
    private readonly Queue<Round> _confirmed = new();
    private ItemList<ReadRequest> _waiting;
    private Instant _spacingEnd;
    private Instant _askAgainAt;
    private Instant _expiryAt = Instant.Never;
    private long _lastReadId;
    private int _expected;
    private bool _mayUseLease;
    private Instant _expectedUntil;

    public bool IsEmpty => _waiting.IsEmpty && _confirmed.Count == 0 && _asked.Count == 0;

    /// <summary>Gets when this wants to be looked at again.</summary>
    public Instant Deadline => CanAsk ? Instant.Min(AskAt, _expiryAt) : _expiryAt;

    private bool CanAsk => !_waiting.IsEmpty && _confirmed.Count < MaxConfirmed && _asked.Count < MaxRounds;

    private Instant AskAt => Instant.Max(Instant.Max(_askAgainAt, SpacingEnd), IsFewOfExpected ? GatherEnd : default);

    private Instant SpacingEnd => _asked.Count < UnspacedRounds ? default : _spacingEnd;

    private bool IsFewOfExpected =>
        _expected >= ExpectedMin && _waiting.Count * 8 < _expected * 7 && _waiting.First!.ArrivedAt < _expectedUntil;

    private Instant GatherEnd => _waiting.First!.ArrivedAt + GroupSettings.GatherTime(_expected, firstBytes: 0);

    /// <summary>Tells whether reads pile up. A burst of any size does not count, because it shares one round.</summary>
    public bool IsFull(Instant now, TimeSpan timeout) =>
        _waiting.Count >= GroupSettings.WaitingMax && now - _waiting.First!.ArrivedAt > timeout / 5;

    public void Add(ReadRequest read, TimeSpan timeout)
    {
        _waiting.Add(read);
        _mayUseLease |= read.MayUseLease;
        _expiryAt = Instant.Min(_expiryAt, read.ArrivedAt + timeout);
    }

    /// <summary>Confirms the waiting reads for which a lease is enough.</summary>
    /// <param name="index">The commit index within the lease.</param>
    public void ConfirmByLease(LogIndex index)
    {
        if (!_mayUseLease || _confirmed.Count >= MaxConfirmed)
        {
            return;
        }

        _mayUseLease = false;
        ItemList<ReadRequest> covered = default;
        ItemList<ReadRequest> others = default;
        while (!_waiting.IsEmpty)
        {
            ReadRequest read = _waiting.RemoveFirst();
            (read.MayUseLease ? ref covered : ref others).Add(read);
        }

        _waiting = others;
        if (!covered.IsEmpty)
        {
            _confirmed.Enqueue(new Round { Index = index, Reads = covered, IsByLease = true });
        }
    }

    /// <summary>Begins a round for all reads that wait, if one may begin now.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="spacing">The least time between overlapping rounds.</param>
    /// <param name="readId">The number to ask the core with.</param>
    /// <returns>Whether the core is to be asked.</returns>
    public bool TryBegin(Instant now, TimeSpan spacing, out long readId)
    {
        readId = 0;
        if (!CanAsk || now < AskAt)
        {
            return false;
        }

        readId = ++_lastReadId;
        _asked.Enqueue(new Round { ReadId = readId, Reads = _waiting });
        _spacingEnd = now + (spacing * (1 + (_asked.Count / RoundsPerSpacing)));
        _expected = Math.Min(_waiting.Count, ExpectedMax);
        _expectedUntil = now + ExpectedFor;
        _waiting = default;
        return true;
    }

    /// <summary>Takes the core's answer. It also ends earlier rounds, whose messages may be lost: their reads arrived
    /// before this round began.</summary>
    /// <param name="result">The answer.</param>
    /// <param name="askAgainAt">When an unconfirmed round may be asked again.</param>
    public void Answer(in ReadIndexResult result, Instant askAgainAt)
    {
        ItemList<ReadRequest> reads = default;
        while (_asked.TryPeek(out Round round) && round.ReadId <= result.ReadId)
        {
            _asked.Dequeue();
            reads.AddAll(ref round.Reads);
        }

        if (reads.IsEmpty)
        {
            return;
        }

        if (result.Confirmed)
        {
            _confirmed.Enqueue(new Round { Index = result.Index, Reads = reads });
            _askAgainAt = default;
        }
        else
        {
            reads.AddAll(ref _waiting);
            _waiting = reads;
            _askAgainAt = askAgainAt;
            _mayUseLease = true;
        }
    }

    /// <summary>Another leader is known: an unconfirmed round is no reason to wait any more.</summary>
    public void LeaderChanged() => _askAgainAt = default;

    /// <summary>Answers the reads whose index is applied.</summary>
    /// <param name="position">The applied state.</param>
    public void Applied(in ReadPosition position)
    {
        int count = _confirmed.Count;
        for (int i = 0; i < count; i++)
        {
            Round round = _confirmed.Dequeue();
            if (round.Index > position.AppliedId.Index)
            {
                _confirmed.Enqueue(round);
                continue;
            }

            while (!round.Reads.IsEmpty)
            {
                round.Reads.RemoveFirst().Complete(position with { IsByLease = round.IsByLease });
            }
        }

        if (IsEmpty)
        {
            _expiryAt = Instant.Never;
        }
    }

    /// <summary>Fails the reads whose time has run out.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="timeout">How long a read may wait.</param>
    /// <param name="group">The group's name.</param>
    /// <param name="leader">The leader as far as known.</param>
    public void Expire(Instant now, TimeSpan timeout, string group, NodeId leader)
    {
        if (now < _expiryAt)
        {
            return;
        }

        _expiryAt = Instant.Never;
        Expiry expiry = new(now, timeout, group, leader);
        Expire(ref _waiting, expiry);
        int left = _waiting.Count + Expire(_asked, expiry) + Expire(_confirmed, expiry);
        if (left > MaxExactExpiries)
        {
            _expiryAt = Instant.Max(_expiryAt, now + (timeout / ExpirySteps));
        }
    }

    /// <summary>Ends everything with an error.</summary>
    /// <param name="error">The error.</param>
    public void Fail(Exception error)
    {
        while (_asked.TryDequeue(out Round round) || _confirmed.TryDequeue(out round))
        {
            _waiting.AddAll(ref round.Reads);
        }

        while (!_waiting.IsEmpty)
        {
            _waiting.RemoveFirst().Fail(error);
        }

        _expiryAt = Instant.Never;
    }

    // Returns the number of reads that are left.
    private int Expire(Queue<Round> rounds, in Expiry expiry)
    {
        int left = 0;
        for (int count = rounds.Count; count > 0; count--)
        {
            Round round = rounds.Dequeue();
            Expire(ref round.Reads, expiry);
            if (!round.Reads.IsEmpty)
            {
                rounds.Enqueue(round);
                left += round.Reads.Count;
            }
        }

        return left;
    }

    private void Expire(ref ItemList<ReadRequest> reads, in Expiry expiry)
    {
        ItemList<ReadRequest> kept = default;
        while (!reads.IsEmpty)
        {
            ReadRequest read = reads.RemoveFirst();
            Instant deadline = read.ArrivedAt + expiry.Timeout;
            if (deadline > expiry.Now)
            {
                kept.Add(read);
                _expiryAt = Instant.Min(_expiryAt, deadline);
                continue;
            }

            read.Fail(new QuorumUnavailableException(
                $"Group {expiry.Group}: no leader confirmed a linearizable read within "
                    + $"{expiry.Timeout.TotalMilliseconds} ms; try again, here or at another node.",
                RejectReason.NoQuorum,
                expiry.Leader));
        }

        reads = kept;
    }

    private readonly record struct Expiry(Instant Now, TimeSpan Timeout, string Group, NodeId Leader);

    private struct Round
    {
        public long ReadId;
        public LogIndex Index;
        public bool IsByLease;
        public ItemList<ReadRequest> Reads;
    }
}
