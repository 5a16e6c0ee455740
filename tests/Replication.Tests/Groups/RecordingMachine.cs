using System.Buffers;
using System.Text;
using Replication.Hosting;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Tests.Groups;

/// <summary>What of a <see cref="RecordingMachine"/> survives a crash.</summary>
internal sealed class MachineDisk
{
    public LogId Id { get; set; }

    public ReadOnlyMemory<byte> Attachment { get; set; }

    public IReadOnlyList<string> Commands { get; set; } = [];
}

/// <summary>A state machine that keeps the commands it was given; the result of each is its text and its
/// position.</summary>
internal sealed class RecordingMachine(MachineDisk disk, IFileSystem files) : ICheckpointedStateMachine
{
    public const string Poison = "poison";

    /// <summary>The start of commands that only a newer release can execute.</summary>
    public const string Newer = "newer";

    private int _published = disk.Commands.Count;
    private int _written = disk.Commands.Count;

    public LogId CheckpointId { get; private set; } = disk.Id;

    public ReadOnlyMemory<byte> CheckpointAttachment { get; private set; } = disk.Attachment;

    /// <summary>Gets or sets how many bytes of state each command counts as, until a checkpoint holds it.</summary>
    public long UnwrittenBytesPerCommand { get; set; }

    public long UnwrittenBytes => (Commands.Count - _written) * UnwrittenBytesPerCommand;

    /// <summary>Gets or sets what each checkpoint is said to write, however little has changed.</summary>
    public long CheckpointBytes { get; set; }

    public bool HasReclaimableSpace { get; set; }

    public ICommandMerger? Merger { get; set; }

    public long AppliedHistory { get; set; }

    public WriteBasis WriteBasis => new(AppliedHistory, 0);

    public List<string> Commands { get; } = [.. disk.Commands];

    public List<ApplyContext> Contexts { get; } = [];

    public IReadOnlyList<string> Published => Commands[.._published];

    public bool CanApply(ReadOnlyMemory<byte> command) => !command.Span.StartsWith("newer"u8);

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        string text = Encoding.UTF8.GetString(command);
        if (text == Poison)
        {
            throw new FormatException("This command can't be executed.");
        }

        Commands.Add(text);
        Contexts.Add(context);
        result.Write(Encoding.UTF8.GetBytes($"{text[..Math.Min(text.Length, 32)]}@{Commands.Count}"));
    }

    public void Publish() => _published = Commands.Count;

    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment) =>
        new Checkpoint(this, disk, new MachineDisk { Id = id, Attachment = attachment, Commands = [.. Commands] });

    public IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes) =>
        new Export(files, path, reserveBytes, new MachineDisk
        {
            Id = id, Attachment = attachment, Commands = [.. Commands],
        });

    public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null) =>
        new Install(this, disk, files, path);

    public void Dispose()
    {
    }

    private sealed class Export(IFileSystem files, string path, long reserveBytes, MachineDisk captured)
        : IBackgroundWork
    {
        public void Run() => SnapshotFile.TryWrite(
            files, path, captured.Id, captured.Attachment, reserveBytes, stream =>
                stream.Write(Encoding.UTF8.GetBytes(string.Join('\n', captured.Commands))));

        public void Completed()
        {
        }
    }

    private sealed class Install(RecordingMachine machine, MachineDisk disk, IFileSystem files, string path)
        : IBackgroundWork
    {
        public void Run() => SnapshotFile.Read(files, path, (id, attachment, stream) =>
        {
            using StreamReader reader = new(stream);
            string text = reader.ReadToEnd();
            (disk.Id, disk.Attachment) = (id, attachment);
            disk.Commands = text.Length == 0 ? [] : text.Split('\n');
        });

        public void Completed()
        {
            machine.Commands.Clear();
            machine.Commands.AddRange(disk.Commands);
            machine._published = machine._written = disk.Commands.Count;
            (machine.CheckpointId, machine.CheckpointAttachment) = (disk.Id, disk.Attachment);
        }
    }

    private sealed class Checkpoint(RecordingMachine machine, MachineDisk disk, MachineDisk captured) : IBackgroundWork
    {
        public void Run()
        {
            disk.Id = captured.Id;
            disk.Attachment = captured.Attachment;
            disk.Commands = captured.Commands;
        }

        public void Completed()
        {
            machine.CheckpointId = captured.Id;
            machine._written = captured.Commands.Count;
        }
    }
}
