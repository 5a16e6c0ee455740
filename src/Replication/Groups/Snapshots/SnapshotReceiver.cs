using Replication.Diagnostics;
using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Shipping;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>Takes a snapshot that a leader offers: pulls it range by range, checks it as a whole, and hands it
/// over.</summary>
/// <remarks>
/// What got lost is asked for again; a broken connection, a new leader with the same file or a restart of this node
/// cost no more than the ranges under way and what was not durable. Of a shipment it pulls the manifest, and then the
/// files that it lacks, each of which is verified by itself. Stepped by the group's executor.
/// </remarks>
internal sealed class SnapshotReceiver
{
    private readonly ISnapshotOwner _owner;
    private readonly TurnContext _turn;
    private readonly SnapshotSettings _settings;
    private readonly SnapshotFolder _folder;
    private readonly SnapshotWorker _worker;
    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly ByteRate _rate;
    private readonly PeerClaims _claims;
    private IncomingSnapshot? _incoming;
    private long _refusedBytes;
    private (LogIndex Index, Instant Until) _refused;

    /// <param name="owner">The group.</param>
    /// <param name="turn">What the groups of an executor share.</param>
    /// <param name="files">The disk.</param>
    /// <param name="directory">The group's directory for snapshots on their way, the same as the sender's.</param>
    /// <param name="settings">Limits and times.</param>
    /// <param name="leftovers">What <see cref="SnapshotFolder.Recover"/> found. If that is a whole file, its
    /// installation is the owner's to finish, ended by <see cref="Installed"/> as any other.</param>
    public SnapshotReceiver(
        ISnapshotOwner owner, TurnContext turn, IFileSystem files, string directory, SnapshotSettings settings,
        SnapshotLeftovers leftovers)
    {
        _owner = owner;
        _turn = turn;
        _files = files;
        _directory = directory;
        _settings = settings;
        _folder = new SnapshotFolder(files, directory);
        _worker = new SnapshotWorker(owner, turn);
        _rate = new ByteRate(settings.BytesPerSecondMax);
        _claims = new PeerClaims(turn.Memory.Transfers, turn.Home, InFlightFrom, _ => owner.WakeForSnapshots());
        if (leftovers.Whole is { } whole)
        {
            _incoming = new IncomingSnapshot(new SnapshotFileId(whole.Id, 0, 0)) { Stage = IncomingStage.Whole };
        }
        else if (leftovers is { Half: { } paused, HasStaged: true })
        {
            Pause(paused);
        }
        else if (leftovers.Half is { } half)
        {
            Begin(half);
        }
    }

    /// <summary>Gets when <see cref="Run"/> is due.</summary>
    public Instant Deadline { get; private set; } = Instant.Never;

    public ByteRate Rate => _rate;

    public long ReceivedBytes => _incoming?.Window?.WrittenBytes ?? 0;

    /// <summary>Gets the space above the reserve that a needed state takes, if it did not fit; otherwise 0.
    /// Thread-safe.</summary>
    public long RefusedBytes { get => Volatile.Read(ref _refusedBytes); private set => _refusedBytes = value; }

    /// <summary>A leader offers a snapshot.</summary>
    public void Received(NodeId from, SnapshotOffer offer)
    {
        if (offer.File.Id.Index < _owner.NeededIndex)
        {
            _turn.Messages.Send(from, new SnapshotRefusal(_owner.Id, offer.File));
            return;
        }

        if (_turn.IsDiskFull && _incoming is null)
        {
            NoteRefused(offer.File, isShipment: offer.ManifestBytes > 0);
            return;
        }

        if (_incoming is null || (
            !_incoming.Matches(offer) && _incoming.IsReplacedBy(from, offer, _turn.Now, _settings.SilenceMax)))
        {
            _turn.Logger.SnapshotBegins(_owner.Name, offer.File.Id.Index.Value, offer.File.LengthBytes, from.Value);
            if (offer.ManifestBytes > 0)
            {
                BeginShipment(offer);
            }
            else
            {
                Begin(offer.File);
            }
        }

        if (_incoming!.Matches(offer))
        {
            _incoming.Offered(from, offer.Term, _turn.Now);
        }

        // So that the leader waits, also while there is nothing to ask for.
        _turn.Messages.Send(from, new SnapshotRequest(_owner.Id, offer.File, 0, 0));
    }

    /// <summary>A range arrived.</summary>
    public void Received(SnapshotChunk chunk)
    {
        if (_incoming is not { Stage: IncomingStage.Pulling } incoming || incoming.File != chunk.File)
        {
            return;
        }

        incoming.HeardAt = _turn.Now;
        if (incoming.Window!.TryTake(chunk.Offset, chunk.Bytes.Length, _turn.Now))
        {
            Write(incoming, chunk);
        }
    }

    /// <summary>Who was asked has the file no longer.</summary>
    public void Received(NodeId from, SnapshotRefusal refusal)
    {
        if (_incoming is { } incoming && incoming.File == refusal.File && incoming.Source == from)
        {
            incoming.LoseSource();
        }
    }

    /// <summary>Asks for what is missing; once in each turn of the group, after its messages.</summary>
    public void Run()
    {
        Pull();
        _claims.Account();
    }

    public void ReleaseMemory() => _claims.Close();

    private long InFlightFrom(NodeId peer) =>
        _incoming is { Window: { } window } && _incoming.Source == peer ? window.InFlightBytes : 0;

    private void Pull()
    {
        Deadline = Instant.Never;
        if (RefusedBytes > 0 && (_refused.Index < _owner.NeededIndex || _turn.Now >= _refused.Until))
        {
            RefusedBytes = 0;
        }

        if (_incoming is not { Stage: IncomingStage.Pulling or IncomingStage.Paused } incoming)
        {
            return;
        }

        // The log came after all; or the half file takes room that the node needs to go on.
        if (incoming.File.Id.Index < _owner.NeededIndex || _turn.IsDiskFull)
        {
            if (incoming is { Stage: IncomingStage.Pulling } && incoming.File.Id.Index >= _owner.NeededIndex)
            {
                NoteRefused(incoming.File, isShipment: incoming.Shipment is not null);
            }

            Drop();
            return;
        }

        if (incoming.Window is not { } window)
        {
            return;
        }

        window.Expire(_turn.Now);
        if (incoming.Source.IsNone)
        {
            return;
        }

        bool isMissing;
        while ((isMissing = window.TryFindMissing(out long offset, out int length)) && _rate.FreeAt <= _turn.Now)
        {
            if (!_claims.TryAdd(incoming.Source, length))
            {
                Deadline = window.LossAt;
                return;
            }

            _rate.Take(length, _turn.Now);
            window.Asked(offset, _turn.Now);
            _turn.Messages.Send(
                incoming.Source, new SnapshotRequest(_owner.Id, incoming.File, offset, length));
        }

        Deadline = Instant.Min(window.LossAt, isMissing ? _rate.FreeAt : Instant.Never);
    }

    /// <summary>The snapshot that was handed over is installed, durably: its file goes.</summary>
    public void Installed() => _worker.Post("Removing an installed snapshot", _folder.DropReceived, Forget);

    /// <summary>Drops an incomplete snapshot, and returns whether none is left.</summary>
    public bool Stop()
    {
        if (_incoming is { Stage: IncomingStage.Pulling or IncomingStage.Paused })
        {
            Drop();
        }

        return _incoming is null;
    }

    private void Forget() => _incoming = null;

    // A logical snapshot is written again when it is installed.
    private void NoteRefused(in SnapshotFileId file, bool isShipment)
    {
        RefusedBytes = isShipment ? file.LengthBytes : 2 * file.LengthBytes;
        _refused = (file.Id.Index, _turn.Now + _settings.SilenceMax);
    }

    private void Begin(in SnapshotFileId file)
    {
        var incoming = new IncomingSnapshot(file);
        _incoming = incoming;
        long? offset = null;
        _worker.Post(
            "Beginning to receive a snapshot",
            () => offset = _folder.BeginReceiving(incoming.File, _settings.DiskReserveBytes),
            () => Opened(incoming, offset));
    }

    private void Opened(IncomingSnapshot incoming, long? offset)
    {
        if (_incoming != incoming)
        {
            return;
        }

        if (offset is not { } begin)
        {
            _turn.Disk.CountRefusedCopy();
            NoteRefused(incoming.File, isShipment: false);
            _turn.Logger.SnapshotHasNoRoom(_owner.Name, incoming.File.LengthBytes, _settings.DiskReserveBytes);
            _incoming = null;
            return;
        }

        incoming.Stage = IncomingStage.Pulling;
        incoming.NotedBytes = begin;
        RefusedBytes = 0;
        incoming.Window = new RangeWindow(
            incoming.File.LengthBytes, begin, _settings.ChunkBytes, _settings.ChunksInFlightMax);
        CheckIfComplete(incoming);
    }

    private void Pause(in SnapshotFileId file) => _incoming = new(file) { Stage = IncomingStage.Paused };

    private void BeginShipment(SnapshotOffer offer)
    {
        IncomingShipment shipment = new(
            _owner.Store?.Folder ?? throw new NewerFormatException(
                $"Group {_owner.Name} has been upgraded to a format that a custom engine cannot hold. Use the "
                + "built-in engine on this node."),
            _directory, offer.ManifestBytes, _settings.DiskReserveBytes);
        _incoming = new IncomingSnapshot(offer.File)
        {
            Shipment = shipment,
            Stage = IncomingStage.Pulling,
            Window = new RangeWindow(offer.ManifestBytes, 0, _settings.ChunkBytes, _settings.ChunksInFlightMax),
        };
        _worker.Post("Beginning to receive a snapshot", _folder.PrepareShipment, () => { });
    }

    private void Plan(IncomingSnapshot incoming, IncomingShipment shipment)
    {
        SnapshotFileId file = incoming.File;
        incoming.Stage = IncomingStage.Opening;
        Store(
            incoming,
            () =>
            {
                bool hasSpace = shipment.Plan(file.Digest, file.LengthBytes);
                if (hasSpace)
                {
                    _folder.BeginShipment(file, shipment.EncodedManifest);
                }

                return hasSpace;
            },
            () =>
            {
                long keptBytes = file.LengthBytes - shipment.ManifestBytes - shipment.MissingBytes;
                _turn.Logger.ShipmentPlanned(_owner.Name, shipment.MissingBytes, keptBytes);
                RefusedBytes = 0;
                incoming.Stage = IncomingStage.Pulling;
                incoming.Window = new RangeWindow(
                    file.LengthBytes, 0, _settings.ChunkBytes, _settings.ChunksInFlightMax, shipment.NextNeeded);
                CheckIfComplete(incoming);
            });
    }

    private void Write(IncomingSnapshot incoming, SnapshotChunk chunk)
    {
        bool isIntact = false;
        Store(
            incoming,
            () =>
            {
                isIntact = ChunkChecksum.Of(chunk.File, chunk.Offset, chunk.Bytes.Span) == chunk.Checksum;
                return !isIntact || TryWrite(incoming.Shipment, chunk);
            },
            () =>
            {
                if (isIntact)
                {
                    Written(incoming, chunk.Offset);
                    return;
                }

                _turn.Logger.SnapshotChunkDamaged(_owner.Name, chunk.Offset);
                incoming.Window!.Rejected(chunk.Offset);
            });
    }

    private bool TryWrite(IncomingShipment? shipment, SnapshotChunk chunk)
    {
        if (shipment is not null)
        {
            return shipment.Write(chunk.Offset, chunk.Bytes.Span);
        }

        _folder.WriteReceiving(chunk.Offset, chunk.Bytes.Span);
        return true;
    }

    // Runs disk work that returns whether there was space, and continues if the transfer can.
    private void Store(IncomingSnapshot incoming, Func<bool> work, Action then)
    {
        bool hasSpace = false;
        string? damage = null;
        _worker.Post("Writing a received snapshot", Work, Completed);

        void Work()
        {
            try
            {
                hasSpace = work();
            }
            catch (StorageCorruptedException error)
            {
                damage = error.Message;
            }
        }

        void Completed()
        {
            if (_incoming != incoming)
            {
                return;
            }

            if (damage is not null)
            {
                _turn.Logger.SnapshotDamaged(_owner.Name, incoming.File.Id.Index.Value, damage);
                Pause(incoming.File);
            }
            else if (!hasSpace)
            {
                _turn.Disk.CountRefusedCopy();
                NoteRefused(incoming.File, isShipment: true);
                _turn.Logger.ShipmentHasNoRoom(_owner.Name, incoming.File.LengthBytes, _settings.DiskReserveBytes);
                Drop();
            }
            else
            {
                then();
            }
        }
    }

    private void Written(IncomingSnapshot incoming, long offset)
    {
        incoming.Window!.Written(offset);
        long written = incoming.Window.WrittenBytes;
        if (!CheckIfComplete(incoming) && incoming.Shipment is null
            && written - incoming.NotedBytes >= _settings.StepBytes)
        {
            incoming.NotedBytes = written;
            _worker.Post(
                "Making a received snapshot durable", () => _folder.NoteProgress(incoming.File, written), () => { });
        }
    }

    private bool CheckIfComplete(IncomingSnapshot incoming)
    {
        if (!incoming.Window!.IsComplete)
        {
            return false;
        }

        if (incoming.Shipment is { IsPlanned: false } shipment)
        {
            Plan(incoming, shipment);
            return true;
        }

        incoming.Stage = IncomingStage.Checking;
        if (incoming.Shipment is not null)
        {
            _worker.Post("Keeping a received snapshot", _folder.KeepShipment, HandOver);
            return true;
        }

        _worker.Post(
            "Making a received snapshot durable",
            _folder.SyncReceiving,
            () => _worker.Check(new SnapshotFileCheck(_files, _folder.Receiving), _settings.StepBytes, Checked));
        return true;
    }

    private void Checked(SnapshotFileCheck check)
    {
        SnapshotFileId file = _incoming!.File;
        if (check.File != file)
        {
            _turn.Logger.SnapshotDamaged(_owner.Name, file.Id.Index.Value, check.Damage ?? "it is not the expected "
                + "file");
            Drop();
        }
        else if (file.Id.Index < _owner.NeededIndex)
        {
            Drop();
        }
        else
        {
            _worker.Post("Keeping a received snapshot", _folder.KeepReceiving, HandOver);
        }
    }

    private void HandOver()
    {
        _incoming!.Stage = IncomingStage.Whole;
        LogId id = _incoming.File.Id;
        _turn.Logger.SnapshotReceived(_owner.Name, id.Index.Value, _incoming.File.LengthBytes);
        _owner.SnapshotReceived(new ReceivedSnapshot(id, _folder.Received));
    }

    private void Drop()
    {
        _incoming = null;
        _worker.Post("Removing a half received snapshot", _folder.DropReceiving, () => { });
    }
}
