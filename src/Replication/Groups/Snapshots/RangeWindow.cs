using Replication.Raft.Primitives;

namespace Replication.Groups.Snapshots;

/// <summary>Which ranges of a file are asked for, and which are there; front to back, a bounded number at a
/// time.</summary>
/// <remarks>
/// Answers mostly come in the order of the questions: when one comes, those asked for earlier got lost and are asked
/// for again. Otherwise, if nothing comes for a while, all are; the while grows until something comes.
/// </remarks>
internal sealed class RangeWindow
{
    private static readonly TimeSpan PatienceMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PatienceMax = TimeSpan.FromSeconds(30);
    private readonly long _lengthBytes;
    private readonly int _chunkBytes;
    private readonly Slot[] _slots;
    private readonly Func<long, long>? _nextNeeded;
    private TimeSpan _patience = PatienceMin;
    private Instant _quietSince;
    private long _first;
    private long _questions;
    private int _asked;

    /// <param name="lengthBytes">The file's length.</param>
    /// <param name="offset">What is there already; a multiple of a range's length, or all.</param>
    /// <param name="chunkBytes">A range's length.</param>
    /// <param name="inFlightMax">How many ranges may be under way.</param>
    /// <param name="nextNeeded">Gives the first needed offset at or after another; null if all are needed.</param>
    public RangeWindow(
        long lengthBytes, long offset, int chunkBytes, int inFlightMax, Func<long, long>? nextNeeded = null)
    {
        _lengthBytes = lengthBytes;
        _chunkBytes = chunkBytes;
        _slots = new Slot[inFlightMax];
        _nextNeeded = nextNeeded;
        _first = NextNeeded((offset + chunkBytes - 1) / chunkBytes);
    }

    private enum State : byte
    {
        Missing,
        Asked,
        Arrived,
        Written,
    }

    /// <summary>Gets up to where everything is written.</summary>
    public long WrittenBytes => Math.Min(_first * _chunkBytes, _lengthBytes);

    /// <summary>Gets at most how much was asked for and is not written yet.</summary>
    public long InFlightBytes =>
        (long)_chunkBytes * _slots.Count(static slot => slot.State is State.Asked or State.Arrived);

    public bool IsComplete => WrittenBytes == _lengthBytes;

    /// <summary>Gets when what is asked for counts as lost.</summary>
    public Instant LossAt => _asked > 0 ? _quietSince + _patience : Instant.Never;

    /// <summary>Finds the first range that is to be asked for.</summary>
    /// <returns>False if enough is under way, or nothing is missing.</returns>
    public bool TryFindMissing(out long offset, out int length)
    {
        for (long number = _first; number < _first + _slots.Length && number * _chunkBytes < _lengthBytes; number++)
        {
            if (SlotOf(number).State == State.Missing && NextNeeded(number) == number)
            {
                (offset, length) = (number * _chunkBytes, LengthOf(number));
                return true;
            }
        }

        (offset, length) = (0, 0);
        return false;
    }

    public void Asked(long offset, Instant now)
    {
        _quietSince = _asked++ == 0 ? now : _quietSince;
        SlotOf(offset / _chunkBytes) = new Slot(State.Asked, now, ++_questions);
    }

    /// <summary>Takes note of an answer.</summary>
    /// <returns>False if it isn't missing any more: it is to be thrown away.</returns>
    public bool TryTake(long offset, int length, Instant now)
    {
        long number = offset / _chunkBytes;
        if (offset % _chunkBytes != 0 || number < _first || number >= _first + _slots.Length
            || length != LengthOf(number) || SlotOf(number).State is State.Arrived or State.Written
            || NextNeeded(number) != number)
        {
            return false;
        }

        Slot slot = SlotOf(number);
        SlotOf(number) = new Slot(State.Arrived, default, 0);
        if (slot.State == State.Asked)
        {
            _asked--;
            GiveUp(slot.Question);
            TimeSpan twice = 2 * (now - slot.AskedAt);
            _patience = twice < PatienceMin ? PatienceMin : twice > PatienceMax ? PatienceMax : twice;
        }

        _quietSince = now;
        return true;
    }

    public void Written(long offset)
    {
        SlotOf(offset / _chunkBytes) = new Slot(State.Written, default, 0);
        while (!IsComplete && SlotOf(_first).State == State.Written)
        {
            SlotOf(_first) = default;
            _first = NextNeeded(_first + 1);
        }
    }

    /// <summary>Has a range that arrived damaged asked for again.</summary>
    public void Rejected(long offset) => SlotOf(offset / _chunkBytes) = default;

    /// <summary>Gives up what was asked for too long ago.</summary>
    public void Expire(Instant now)
    {
        if (LossAt <= now)
        {
            _patience = 2 * _patience < PatienceMax ? 2 * _patience : PatienceMax;
            AskAnew();
        }
    }

    /// <summary>Has everything that was asked for asked for again: nobody is left to answer it.</summary>
    public void AskAnew() => GiveUp(long.MaxValue);

    private void GiveUp(long beforeQuestion)
    {
        foreach (ref Slot slot in _slots.AsSpan())
        {
            if (slot.State == State.Asked && slot.Question < beforeQuestion)
            {
                slot = default;
                _asked--;
            }
        }
    }

    private long NextNeeded(long number) => _nextNeeded is null
        ? number
        : Math.Min(_nextNeeded(number * _chunkBytes), _lengthBytes + _chunkBytes - 1) / _chunkBytes;

    private ref Slot SlotOf(long number) => ref _slots[number % _slots.Length];

    private int LengthOf(long number) => (int)Math.Min(_chunkBytes, _lengthBytes - (number * _chunkBytes));

    private readonly record struct Slot(State State, Instant AskedAt, long Question);
}
