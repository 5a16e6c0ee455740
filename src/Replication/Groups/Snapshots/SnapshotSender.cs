using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Manifests;
using Replication.Storage.Shipping;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>Gives followers that need compacted entries a snapshot of the applied state: one file for all of them, of
/// which they ask for ranges.</summary>
/// <remarks>The file is a shipment of the engine's own files where possible, and otherwise a logical snapshot that is
/// written when the first follower needs it. It is released when nobody has asked for a while. A node that no longer
/// leads answers until then. Stepped by the group's executor.</remarks>
internal sealed class SnapshotSender
{
    private const int ReadsMax = 256;
    private const int RenewalsMax = 4;
    private readonly ISnapshotOwner _owner;
    private readonly TurnContext _turn;
    private readonly SnapshotSettings _settings;
    private readonly SnapshotFolder _folder;
    private readonly SnapshotWorker _worker;
    private readonly IFileSystem _files;
    private readonly List<Follower> _followers = [];
    private readonly HashSet<(NodeId Follower, long Offset)> _reads = [];
    private SnapshotFileId? _file;
    private OutgoingShipment? _shipment;
    private LogIndex? _writing;
    private LogIndex _floor;
    private Term _term;
    private Instant _heardAt;
    private Instant _readAt;
    private Instant _writeAt;
    private bool _isFetched;

    /// <param name="owner">The group.</param>
    /// <param name="turn">What the groups of an executor share.</param>
    /// <param name="files">The disk.</param>
    /// <param name="directory">The group's directory for snapshots on their way, the same as the receiver's.</param>
    /// <param name="settings">Limits and times.</param>
    public SnapshotSender(
        ISnapshotOwner owner, TurnContext turn, IFileSystem files, string directory, SnapshotSettings settings)
    {
        _owner = owner;
        _turn = turn;
        _files = files;
        _settings = settings;
        _folder = new SnapshotFolder(files, directory);
        _worker = new SnapshotWorker(owner, turn);
    }

    /// <summary>Gets when <see cref="Run"/> is due.</summary>
    public Instant Deadline { get; private set; } = Instant.Never;

    /// <summary>Gets the last entry that may be compacted: those who get the file need what follows it. The largest
    /// index if nobody does.</summary>
    public LogIndex CompactionLimit =>
        _followers.Count == 0 ? new LogIndex(long.MaxValue) : _writing ?? _file?.Id.Index ?? _owner.AppliedId.Index;

    /// <summary>Gets whether a member has fetched data of the current file, and so has room for it.</summary>
    public bool IsCopying => _isFetched && _file is not null;

    private bool IsDamaged => _owner.Store?.Folder.Damage is not null;

    /// <summary>Tells whether a follower is being brought a snapshot.</summary>
    /// <param name="follower">The follower.</param>
    public bool IsSendingTo(NodeId follower) => _followers.Exists(known => known.Id == follower);

    /// <summary>A follower needs a snapshot: the next <see cref="Run"/> sees to it. Harmless to repeat.</summary>
    /// <param name="follower">The follower.</param>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="floor">A committed entry that the snapshot must hold; at least the log's base.</param>
    public void Send(NodeId follower, Term term, LogIndex floor)
    {
        (_term, _floor) = (term, floor > _floor ? floor : _floor);
        if (!IsSendingTo(follower))
        {
            _followers.Add(new Follower(follower) { HeardAt = _turn.Now });
        }
    }

    /// <summary>Who is no member gets nothing.</summary>
    /// <param name="membership">Who belongs to the group.</param>
    public void MembersAre(Membership membership) =>
        _followers.RemoveAll(follower => membership.Find(follower.Id) is null);

    /// <summary>This node leads no longer: nothing is offered, but whoever is at it may go on.</summary>
    public void StopOffering() => _followers.Clear();

    /// <summary>A member asks for a range, or says that it is at it.</summary>
    public void Received(NodeId from, SnapshotRequest request)
    {
        if (_file != request.File)
        {
            _turn.Messages.Send(from, new SnapshotRefusal(_owner.Id, request.File));
            return;
        }

        _heardAt = _turn.Now;
        if (_followers.Find(known => known.Id == from) is { } follower)
        {
            follower.HeardAt = _turn.Now;
            if (follower.Renewals < RenewalsMax && WouldEndBehindLog(request))
            {
                follower.Renewals++;
                _floor = _owner.LogBase > _floor ? _owner.LogBase : _floor;
                return;
            }
        }

        // What is asked for twice while the disk is busy is answered once.
        if (request.Length > 0 && _reads.Count < ReadsMax && _reads.Add((from, request.Offset)))
        {
            Answer(from, request);
        }
    }

    /// <summary>A follower has a state as new.</summary>
    public void Received(NodeId from, SnapshotRefusal refusal)
    {
        if (_file == refusal.File && _followers.RemoveAll(known => known.Id == from) > 0)
        {
            _owner.SnapshotSendingEnded(from);
        }
    }

    /// <summary>Writes, offers and gives up what is due; once in each turn of the group, after its messages.</summary>
    public void Run()
    {
        Deadline = Instant.Never;
        if (_writing is not null)
        {
            return;
        }

        // After a purge, followers get the new files instead.
        if (_shipment is { } sent && (sent.IsDamaged || sent.Manifest.PurgedIndex != _owner.Store!.Current.PurgedIndex))
        {
            Release();
        }

        if (_followers.Count > 0 && (_file is null || _file.Value.Id.Index < _floor))
        {
            Prepare();
        }
        else if (_file is { } file)
        {
            Offer(file);
            GiveUpIfIdle();
        }
    }

    // The log keeps what follows a shipment only up to its size limit. Past that, the follower would install the
    // state and need all of it again. Offered a newer manifest just before the end, it fetches only the new files.
    private bool WouldEndBehindLog(SnapshotRequest request) =>
        _shipment is { } shipment && shipment.LengthBytes > _settings.StepBytes
        && request.Offset + request.Length == shipment.LengthBytes && request.File.Id.Index < _owner.LogBase;

    private void Answer(NodeId from, SnapshotRequest request)
    {
        int length = Math.Min(request.Length, SnapshotSettings.ChunkBytesMax);
        OutgoingShipment? shipment = _shipment;
        PeerMessage? answer = null;

        // A receiver without space fetches the manifest again and again, which is no progress.
        _readAt = request.Offset + length > shipment?.ManifestBytes ? _turn.Now : _readAt;
        _isFetched |= request.Offset + length > (shipment?.ManifestBytes ?? 0);
        _worker.Post(
            "Reading a snapshot to be sent",
            () =>
            {
                (SnapshotFileId file, long offset) = (request.File, request.Offset);
                byte[]? bytes = shipment is null
                    ? _folder.ReadSending(offset, length)
                    : shipment.TryRead(offset, length);
                answer = bytes is null
                    ? new SnapshotRefusal(_owner.Id, file)
                    : new SnapshotChunk(_owner.Id, file, offset, bytes, ChunkChecksum.Of(file, offset, bytes));
            },
            () =>
            {
                _reads.Remove((from, request.Offset));
                _turn.Messages.Send(from, answer!);
            });
    }

    private void Prepare()
    {
        if (IsDamaged || _owner.AppliedId.Index < _floor)
        {
            // Both a repair and an applied entry give the group a turn.
            Release();
        }
        else if (!_owner.ShipsFiles)
        {
            Write();
        }
        else if (_owner.RequireCheckpoint(_floor))
        {
            Release();
            Ship(_owner.Store!.Pin());
        }
    }

    private void Ship(PinnedManifest pinned)
    {
        OutgoingShipment? shipment = null;
        _writing = pinned.Manifest.Id.Index;
        _worker.Post(
            "Listing the files to be sent",
            () => shipment = new OutgoingShipment(pinned),
            () =>
            {
                _shipment = shipment!;
                Ready(new SnapshotFileId(pinned.Manifest.Id, _shipment.LengthBytes, _shipment.Digest));
            });
    }

    private void Write()
    {
        if (_turn.IsDiskFull || _turn.Now < _writeAt)
        {
            Deadline = _turn.Now < _writeAt ? _writeAt : _turn.Now + _settings.OfferInterval;
            return;
        }

        if (_owner.IsMachineBusy)
        {
            // Its end wakes the group.
            return;
        }

        _file = null;
        SnapshotExport export = _owner.CaptureExport(_folder.Sending);
        _writing = export.Id.Index;
        _owner.AfterMachineCalls(() => Write(export));
    }

    private void Write(SnapshotExport export)
    {
        bool isWritten = false;
        bool isDamaged = false;
        SnapshotWriterException? failure = null;
        _worker.Post(
            "Writing a snapshot to be sent",
            () =>
            {
                _folder.PrepareSending();
                try
                {
                    export.Work.Run();
                    isWritten = _folder.HasSending;
                }
                catch (StorageCorruptedException) when (_owner.Store is not null)
                {
                    // The table has recorded it.
                    isDamaged = true;
                    _folder.DropSending();
                }
                catch (SnapshotWriterException error)
                {
                    failure = error;
                }
            },
            () =>
            {
                if (failure is not null)
                {
                    (_writing, _writeAt) = (null, _turn.Now + _settings.SilenceMax);
                    _owner.ExportFailed(failure);
                    return;
                }

                if (isDamaged)
                {
                    (_writing, _writeAt) = (null, _turn.Now + _settings.OfferInterval);
                    return;
                }

                export.Work.Completed();
                if (isWritten)
                {
                    _worker.Check(new SnapshotFileCheck(_files, _folder.Sending), _settings.StepBytes, Written);
                }
                else
                {
                    NotWritten();
                }
            });
    }

    // What was written until the disk had no more room is much work: not again at once.
    private void NotWritten()
    {
        _writing = null;
        _writeAt = _turn.Now + _settings.SilenceMax;
        _turn.Logger.SnapshotNotWritten(_owner.Name, _settings.DiskReserveBytes);
    }

    private void Written(SnapshotFileCheck check) => Ready(check.File ?? throw new StorageFailedException(
        $"A snapshot of group {_owner.Name} can't be read back right after it was written: {check.Damage}"));

    private void Ready(SnapshotFileId file)
    {
        (_file, _writing, _heardAt, _readAt, _isFetched) = (file, null, _turn.Now, _turn.Now, false);
        _turn.Logger.SnapshotOffered(_owner.Name, file.Id.Index.Value, file.LengthBytes);
        foreach (Follower follower in _followers)
        {
            (follower.HeardAt, follower.OfferAt) = (_turn.Now, default);
        }
    }

    private void Offer(in SnapshotFileId file)
    {
        for (int at = _followers.Count - 1; at >= 0; at--)
        {
            Follower follower = _followers[at];
            if (_turn.Now - follower.HeardAt >= _settings.SilenceMax)
            {
                _turn.Logger.SnapshotFollowerLost(_owner.Name, follower.Id.Value);
                _followers.RemoveAt(at);
                _owner.SnapshotSendingEnded(follower.Id);
                continue;
            }

            // One that asks needs no offer.
            if (follower.OfferAt <= _turn.Now)
            {
                if (follower.OfferAt == default || _turn.Now - follower.HeardAt >= _settings.OfferInterval)
                {
                    _turn.Messages.Send(
                        follower.Id,
                        new SnapshotOffer(_owner.Id, _term, file) { ManifestBytes = _shipment?.ManifestBytes ?? 0 });
                }

                follower.OfferAt = _turn.Now + _settings.OfferInterval;
            }

            Deadline = Instant.Min(Deadline, follower.OfferAt);
        }
    }

    private void GiveUpIfIdle()
    {
        Instant idleAt = _heardAt + _settings.SilenceMax;

        // A replaced manifest keeps files on disk that nothing else needs. Followers are offered the current one.
        bool wastesSpace = _shipment is not null && !ReferenceEquals(_shipment.Manifest, _owner.Store!.Current)
            && (_turn.IsDiskFull || _turn.Now - _readAt >= _settings.SilenceMax);
        if (wastesSpace || (_followers.Count == 0 && _turn.Now >= idleAt))
        {
            Release();
        }
        else if (_followers.Count == 0)
        {
            Deadline = idleAt;
        }
    }

    // Runs behind the reads that are queued.
    private void Release()
    {
        if (_file is not null)
        {
            Action release = _shipment is null ? _folder.DropSending : _shipment.Dispose;
            (_file, _shipment) = (null, null);
            _worker.Post("Removing a sent snapshot", release, () => { });
        }
    }

    private sealed class Follower(NodeId id)
    {
        public NodeId Id { get; } = id;

        public Instant HeardAt { get; set; }

        public Instant OfferAt { get; set; }

        public int Renewals { get; set; }
    }
}
