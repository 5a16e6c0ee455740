using System.Collections.Immutable;
using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Testing.Tests.Conformance.Storage;

/// <summary>A key-value engine as somebody might write it on the public packages: all keys and values in an immutable
/// sorted dictionary, which a checkpoint writes as a whole.</summary>
internal class SortedEngine : IKeyValueEngine
{
    private readonly WholeFile _file;
    private readonly long _window;

    // The states of the window, the oldest first; the first may be older.
    private ImmutableList<SortedState> _states;
    private ImmutableList<SortedState> _published;
    private object? _work;

    public SortedEngine(WholeFile file, KeyValueEngineOptions options)
    {
        _file = file;
        _window = HybridTimestamp.FromUnixMilliseconds((long)options.VersionWindow.TotalMilliseconds).Value;
        byte[] attachment = [];
        SortedState state = file.Read() is { } content ? SortedState.Read(content, out attachment) : SortedState.Empty;
        CheckpointId = state.Id;
        CheckpointAttachment = attachment;
        _states = [state];
        _published = _states;
    }

    public LogId CheckpointId { get; private set; }

    public virtual ReadOnlyMemory<byte> CheckpointAttachment { get; protected set; }

    public long UnwrittenBytes => 0;

    protected SortedState Applied => _states[^1];

    public void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations)
    {
        if (context.Id.Index <= Applied.Id.Index || context.Timestamp <= Applied.Timestamp)
        {
            throw new ArgumentException($"Entry {context.Id} can't follow {Applied.Id}.", nameof(context));
        }

        var keys = Applied.Keys.ToBuilder();
        foreach (ref readonly KeyValueMutation mutation in mutations)
        {
            byte[] key = mutation.Key.ToArray();
            if (key.Length == 0)
            {
                throw new ArgumentException("A key is empty.", nameof(mutations));
            }

            keys.Remove(key);
            if (!mutation.IsDelete)
            {
                keys.Add(key, new KeyValueRecord(
                    key, mutation.Value.ToArray(), context.Id.Index, context.Timestamp));
            }
        }

        _states = _states.Add(new SortedState(context.Id, context.Timestamp, keys.ToImmutable()));
    }

    public bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record) =>
        Applied.Keys.TryGetValue(key.ToArray(), out record);

    public void Publish()
    {
        while (_states.Count > 1 && _states[1].Timestamp.Value <= Applied.Timestamp.Value - _window)
        {
            _states = _states.RemoveAt(0);
        }

        Volatile.Write(ref _published, _states);
    }

    public virtual IKeyValueSnapshot CaptureSnapshot()
    {
        SortedState state = Volatile.Read(ref _published)[^1];
        return new SortedSnapshot(() => state);
    }

    public IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp)
    {
        ImmutableList<SortedState> states = Volatile.Read(ref _published);
        bool isWithin = timestamp >= states[0].Timestamp && timestamp <= states[^1].Timestamp
            && timestamp.Value >= states[^1].Timestamp.Value - _window;
        SortedState? state = isWithin ? states.FindLast(each => each.Timestamp <= timestamp) : null;
        return state is null ? null : new SortedSnapshot(() => state);
    }

    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        if (_work is not null)
        {
            throw new InvalidOperationException("A checkpoint is under way.");
        }

        if (id.Index < Applied.Id.Index)
        {
            throw new ArgumentException($"Entry {Applied.Id} is applied, which is later.", nameof(id));
        }

        CheckpointWork work = new(this, Applied with { Id = id }, attachment);
        _work = work;
        return work;
    }

    public IKeyValueInstallation CaptureInstall()
    {
        if (_work is not null)
        {
            throw new InvalidOperationException("A checkpoint or an installation is under way.");
        }

        Installation installation = new(this);
        _work = installation;
        return installation;
    }

    public void Dispose()
    {
    }

    protected virtual SortedState ToWrite(SortedState captured) => captured;

    /// <summary>Gives the state that is installed from the keys that came.</summary>
    protected virtual SortedState ToInstall(SortedState received) => received;

    private sealed class CheckpointWork(SortedEngine owner, SortedState state, ReadOnlyMemory<byte> attachment)
        : IBackgroundWork
    {
        private volatile bool _isDone;

        public void Run()
        {
            owner._file.Write(owner.ToWrite(state).Write(attachment.Span));
            _isDone = true;
        }

        public void Completed()
        {
            if (!_isDone || owner._work != this)
            {
                throw new InvalidOperationException("A checkpoint is completed once, after its work was done.");
            }

            owner._work = null;
            owner.CheckpointId = state.Id;
            owner.CheckpointAttachment = attachment;
        }
    }

    private sealed class Installation(SortedEngine owner) : IKeyValueInstallation
    {
        private volatile SortedState? _state;
        private ReadOnlyMemory<byte> _attachment;

        public void Run(
            LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records)
        {
            if (id.Index <= owner.Applied.Id.Index || id.Index <= owner.CheckpointId.Index)
            {
                throw new ArgumentException($"Entry {id} is not later than {owner.Applied.Id}.", nameof(id));
            }

            var keys = SortedState.Empty.Keys.ToBuilder();
            foreach (KeyValueRecord record in records)
            {
                byte[] key = record.Key.ToArray();
                keys.Add(key, record with { Key = key, Value = record.Value.ToArray() });
            }

            SortedState state = owner.ToInstall(new SortedState(id, timestamp, keys.ToImmutable()));
            owner._file.Write(state.Write(attachment.Span));
            _attachment = attachment;
            _state = state;
        }

        public void Completed()
        {
            if (_state is not { } state || owner._work != this)
            {
                throw new InvalidOperationException("An installation is completed once, after it was done.");
            }

            owner._work = null;
            owner.CheckpointId = state.Id;
            owner.CheckpointAttachment = _attachment;
            owner._states = [state];
            owner.Publish();
        }
    }
}

/// <summary>Opens such engines.</summary>
internal sealed class SortedEngineFactory : IKeyValueEngineFactory
{
    public IKeyValueEngine Open(
        IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
        new SortedEngine(new WholeFile(files, directory), options);
}
