using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>Takes a snapshot that a leader offers: pulls it range by range, checks it as a whole, and hands it
/// over.</summary>
/// <remarks>
/// What got lost is asked for again; a broken connection, a new leader with the same file or a restart of this node
/// cost no more than the ranges under way and what was not durable. Stepped by the group's executor.
/// </remarks>
internal sealed class SnapshotReceiver
{
    private readonly ISnapshotOwner _owner;
    private readonly TurnContext _turn;
    private readonly SnapshotSettings _settings;
    private readonly SnapshotFolder _folder;
    private readonly SnapshotWorker _worker;
    private readonly IFileSystem _files;
    private readonly ByteRate _rate;
    private IncomingSnapshot? _incoming;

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
        _settings = settings;
        _folder = new SnapshotFolder(files, directory);
        _worker = new SnapshotWorker(owner, turn);
        _rate = new ByteRate(settings.BytesPerSecondMax);
        if (leftovers.Whole is { } whole)
        {
            _incoming = new IncomingSnapshot(new SnapshotFileId(whole.Id, 0, 0)) { Stage = IncomingStage.Whole };
        }
        else if (leftovers.Half is { } half)
        {
            Begin(half);
        }
    }

    /// <summary>Gets when <see cref="Run"/> is due.</summary>
    public Instant Deadline { get; private set; } = Instant.Never;

    /// <summary>A leader offers a snapshot.</summary>
    public void Received(NodeId from, SnapshotOffer offer)
    {
        if (offer.File.Id.Index <= _owner.AppliedId.Index)
        {
            _turn.Messages.Send(from, new SnapshotRefusal(_owner.Id, offer.File));
            return;
        }

        if (_turn.IsDiskFull && _incoming is null)
        {
            return;
        }

        if (_incoming is null || (
            _incoming.File != offer.File && _incoming.IsReplacedBy(offer, _turn.Now, _settings.SilenceMax)))
        {
            _turn.Logger.SnapshotBegins(_owner.Name, offer.File.Id.Index.Value, offer.File.LengthBytes, from.Value);
            Begin(offer.File);
        }

        if (_incoming!.File == offer.File)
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
        if (ChunkChecksum.Of(chunk.File, chunk.Offset, chunk.Bytes.Span) != chunk.Checksum)
        {
            _turn.Logger.SnapshotChunkDamaged(_owner.Name, chunk.Offset);
            incoming.Window!.AskAnew();
        }
        else if (incoming.Window!.TryTake(chunk.Offset, chunk.Bytes.Length, _turn.Now))
        {
            _worker.Post(
                "Writing a received snapshot",
                () => _folder.WriteReceiving(chunk.Offset, chunk.Bytes.Span),
                () => Written(incoming, chunk.Offset));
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
        Deadline = Instant.Never;
        if (_incoming is not { Stage: IncomingStage.Pulling } incoming)
        {
            return;
        }

        // The log came after all; or the half file takes room that the node needs to go on.
        if (incoming.File.Id.Index <= _owner.AppliedId.Index || _turn.IsDiskFull)
        {
            Drop();
            return;
        }

        RangeWindow window = incoming.Window!;
        window.Expire(_turn.Now);
        if (incoming.Source.IsNone)
        {
            return;
        }

        bool isMissing;
        while ((isMissing = window.TryFindMissing(out long offset, out int length)) && _rate.FreeAt <= _turn.Now)
        {
            _rate.Take(length, _turn.Now);
            window.Asked(offset, _turn.Now);
            _turn.Messages.Send(
                incoming.Source, new SnapshotRequest(_owner.Id, incoming.File, offset, length));
        }

        Deadline = Instant.Min(window.LossAt, isMissing ? _rate.FreeAt : Instant.Never);
    }

    /// <summary>The snapshot that was handed over is installed, durably: its file goes.</summary>
    public void Installed() => _worker.Post("Removing an installed snapshot", _folder.DropReceived, Forget);

    private void Forget() => _incoming = null;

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
            _turn.Logger.SnapshotHasNoRoom(_owner.Name, incoming.File.LengthBytes, _settings.DiskReserveBytes);
            _incoming = null;
            return;
        }

        incoming.Stage = IncomingStage.Pulling;
        incoming.NotedBytes = begin;
        incoming.Window = new RangeWindow(
            incoming.File.LengthBytes, begin, _settings.ChunkBytes, _settings.ChunksInFlightMax);
        CheckIfComplete(incoming);
    }

    private void Written(IncomingSnapshot incoming, long offset)
    {
        if (_incoming != incoming)
        {
            return;
        }

        incoming.Window!.Written(offset);
        long written = incoming.Window.WrittenBytes;
        if (!CheckIfComplete(incoming) && written - incoming.NotedBytes >= _settings.StepBytes)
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

        incoming.Stage = IncomingStage.Checking;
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
        else if (file.Id.Index <= _owner.AppliedId.Index)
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
