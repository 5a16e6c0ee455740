using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups.Clocks;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Runtime;

/// <summary>Connects a host's <see cref="ClockGuard"/> to its disk, its peers and its operator. Thread-safe.</summary>
internal sealed class HostClock(
    HostParts parts, MonotonicClock clock, Func<Membership[]> memberships, Action<Exception> failed, ILogger logger)
{
    private const long SaveInterval = TimeSpan.MillisecondsPerHour;
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(10);

    // A node that starts or joins often needs only a moment to hear from its peers.
    private static readonly TimeSpan PeerWait = TimeSpan.FromSeconds(5);

    private readonly ClockPoll _poll = new();
    private readonly Lock _pollGate = new();
    private readonly Lock _fileGate = new();
    private long? _saved;
    private bool _isClosed;

    // Null while there is no jump.
    private Instant? _warnAt;

    public ClockGuard Guard { get; } = new() { IsDisabled = parts.Options.TestClock is not null };

    /// <summary>Gets the unconfirmed jump, if there is one.</summary>
    public ClockJump? Jump
    {
        get
        {
            long wall = clock.UtcUnixMilliseconds;
            long used = Guard.Read(wall, clock.Now);
            return used == wall ? null : new(TimeOf(wall), TimeOf(used));
        }
    }

    /// <summary>Reads the saved time. Call it after the groups are recovered and before they run.</summary>
    public void Recover()
    {
        try
        {
            Guard.Trust(ClockFile.Read(parts.Files), clock.Now);
            _saved = Guard.TrustedAt(clock.Now);
        }
        catch (StorageCorruptedException)
        {
            // Without the file the guard is only stricter.
            logger.ClockFileDamaged();
            _saved = 0;
        }

        Guard.Follow(clock.UtcUnixMilliseconds, clock.Now);
    }

    /// <summary>Does the periodic work, on the background worker.</summary>
    public void Run(bool maySave)
    {
        long? before = Guard.TrustedAt(clock.Now);
        Guard.Follow(clock.UtcUnixMilliseconds, clock.Now);
        if (Jump is { } jump)
        {
            bool hasPeers = AskPeers();
            _warnAt ??= clock.Now + (hasPeers ? PeerWait : TimeSpan.Zero);
            if (clock.Now >= _warnAt)
            {
                logger.ClockJumped(jump.WallClock, jump.TrustedTime);
                _warnAt = clock.Now + WarningInterval;
            }
        }
        else if (_warnAt is not null)
        {
            DateTimeOffset wall = parts.TimeProvider.GetUtcNow();
            logger.ClockAccepted(wall);
            _warnAt = null;
        }

        lock (_fileGate)
        {
            // A new node's first trusted time is in its log.
            _saved ??= before;
            if (maySave && Guard.TrustedAt(clock.Now) is { } trusted && trusted - _saved >= SaveInterval)
            {
                Save(trusted);
            }
        }
    }

    public void Received(NodeId from, ClockReport report)
    {
        if (report.WantsReply)
        {
            Send(from, wantsReply: false);
        }

        if (Jump is null)
        {
            return;
        }

        lock (_pollGate)
        {
            Instant now = clock.Now;
            _poll.Record(from, report.UnixMilliseconds, now);
            _poll.Record(parts.NodeId, clock.UtcUnixMilliseconds, now);
            if (_poll.AgreedAt(now) is { } agreed)
            {
                Guard.Trust(agreed, now);
            }
        }
    }

    /// <summary>Does the work of <see cref="ReplicaHost.ConfirmClockAsync"/>, and waits for the disk.</summary>
    public bool Confirm(DateTimeOffset actualTime)
    {
        lock (_fileGate)
        {
            if (_isClosed)
            {
                throw new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped.");
            }

            if (Jump is not { WallClock: var wall })
            {
                return false;
            }

            if ((wall - actualTime).Duration().TotalMilliseconds > ClockGuard.Tolerance)
            {
                throw new ArgumentException(
                    $"The clock of node {parts.NodeId} shows {wall:u}, more than 5 minutes from the confirmed time, "
                    + $"{actualTime:u}. Correct the clock that is wrong.");
            }

            Save(wall.ToUnixTimeMilliseconds());
            Guard.Trust(wall.ToUnixTimeMilliseconds(), clock.Now);
            return true;
        }
    }

    /// <summary>Ends confirmations, before the data directory is unlocked.</summary>
    public void Close()
    {
        lock (_fileGate)
        {
            _isClosed = true;
        }
    }

    private static DateTimeOffset TimeOf(long milliseconds) => DateTimeOffset.FromUnixTimeMilliseconds(milliseconds);

    // Returns whether there are any.
    private bool AskPeers()
    {
        Membership[] groups = memberships();
        NodeId[] peers;
        lock (_pollGate)
        {
            _poll.SetMembers(groups);
            peers = [.. _poll.Members.Where(node => node != parts.NodeId)];
        }

        Array.ForEach(peers, peer => Send(peer, wantsReply: true));
        return peers.Length > 0;
    }

    private void Send(NodeId peer, bool wantsReply)
    {
        if (parts.Transport.IsConnectedTo(peer))
        {
            parts.Transport.Send(peer, new ClockReport(Math.Max(0, clock.UtcUnixMilliseconds), wantsReply));
        }
    }

    private void Save(long time)
    {
        try
        {
            ClockFile.Write(parts.Files, time);
            _saved = time;
        }
        catch (StorageFailedException error)
        {
            failed(error);
            throw;
        }
    }
}
