using System.Buffers;
using System.Text;
using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Testing.Tests.Conformance.Storage;

/// <summary>A snapshot store as somebody might write it on the public packages: each checkpoint replaces the one
/// file.</summary>
internal class WholeStateStore : ICheckpointedStateMachine
{
    private readonly IStateMachine _machine;
    private readonly WholeFile _file;
    private StoreWork? _work;
    private LogId _applied;

    public WholeStateStore(IStateMachine machine, WholeFile file)
    {
        _machine = machine;
        _file = file;
        if (file.Read() is { } content)
        {
            MemoryStream stream = new(content);
            using BinaryReader reader = new(stream, Encoding.UTF8, leaveOpen: true);
            CheckpointId = new LogId(new Term(reader.ReadInt64()), new LogIndex(reader.ReadInt64()));
            CheckpointAttachment = reader.ReadBytes(reader.ReadInt32());
            _applied = CheckpointId;
            machine.RestoreSnapshot(stream);
        }
    }

    public LogId CheckpointId { get; private set; }

    public ReadOnlyMemory<byte> CheckpointAttachment { get; private set; }

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        _applied = context.Id;
        _machine.Apply(context, command, result);
    }

    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        Func<IStateMachineSnapshot> capture = Capture(_machine);
        return Begin(work =>
        {
            Write(id, ToWrite(attachment), capture);
            work.Checkpoint = (id, attachment);
        });
    }

    public virtual IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes)
    {
        Func<IStateMachineSnapshot> capture = Capture(_machine);
        return Begin(_ =>
        {
            using IStateMachineSnapshot snapshot = capture();
            SnapshotFile.TryWrite(_file.Files, path, id, attachment, reserveBytes, snapshot.WriteTo);
        });
    }

    public virtual IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null) =>
        Begin(work =>
        {
            SnapshotFile.Read(_file.Files, path, (id, attachment, state) =>
            {
                if (id.Index <= _applied.Index || id.Index <= CheckpointId.Index)
                {
                    throw new ArgumentException($"Entry {id} is not later than {_applied}.", nameof(path));
                }

                check?.Invoke(id, attachment);
                _machine.RestoreSnapshot(state);
                work.Checkpoint = (id, attachment);
            });
            (LogId last, ReadOnlyMemory<byte> stored) = work.Checkpoint!.Value;
            Write(last, stored, _machine.CaptureSnapshot);
            _applied = last;
        });

    public void Dispose() => (_machine as IDisposable)?.Dispose();

    protected virtual ReadOnlyMemory<byte> ToWrite(ReadOnlyMemory<byte> attachment) => attachment;

    /// <summary>Gets the snapshot that is written later.</summary>
    protected virtual Func<IStateMachineSnapshot> Capture(IStateMachine machine)
    {
        IStateMachineSnapshot snapshot = machine.CaptureSnapshot();
        return () => snapshot;
    }

    private StoreWork Begin(Action<StoreWork> run) => _work is null
        ? _work = new StoreWork(this, run)
        : throw new InvalidOperationException("Other work is under way.");

    private void Write(LogId id, ReadOnlyMemory<byte> attachment, Func<IStateMachineSnapshot> capture)
    {
        using MemoryStream content = new();
        using BinaryWriter writer = new(content);
        writer.Write(id.Term.Value);
        writer.Write(id.Index.Value);
        writer.Write(attachment.Length);
        writer.Write(attachment.Span);
        using (IStateMachineSnapshot snapshot = capture())
        {
            snapshot.WriteTo(content);
        }

        _file.Write(content.ToArray());
    }

    private sealed class StoreWork(WholeStateStore owner, Action<StoreWork> run) : IBackgroundWork
    {
        private volatile bool _isDone;

        /// <summary>Gets or sets what is durable once the work has run; null if that doesn't change.</summary>
        public (LogId Id, ReadOnlyMemory<byte> Attachment)? Checkpoint { get; set; }

        public void Run()
        {
            run(this);
            _isDone = true;
        }

        public void Completed()
        {
            if (!_isDone || owner._work != this)
            {
                throw new InvalidOperationException("Work is completed once, after it was done.");
            }

            owner._work = null;
            if (Checkpoint is { } durable)
            {
                (owner.CheckpointId, owner.CheckpointAttachment) = durable;
            }
        }
    }
}

/// <summary>Keeps the state without what belongs to it.</summary>
internal sealed class ForgetfulStore(IStateMachine machine, WholeFile file) : WholeStateStore(machine, file)
{
    protected override ReadOnlyMemory<byte> ToWrite(ReadOnlyMemory<byte> attachment) => default;
}

/// <summary>Captures the state when the disk has time for it.</summary>
internal sealed class LateStore(IStateMachine machine, WholeFile file) : WholeStateStore(machine, file)
{
    protected override Func<IStateMachineSnapshot> Capture(IStateMachine machine) => machine.CaptureSnapshot;
}

/// <summary>Asks nobody whether a state may come.</summary>
internal sealed class CredulousStore(IStateMachine machine, WholeFile file) : WholeStateStore(machine, file)
{
    public override IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null) =>
        base.CaptureInstall(path, null);
}
