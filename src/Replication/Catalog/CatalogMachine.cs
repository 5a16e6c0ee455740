using System.Buffers;
using MessagePack;
using Replication.Errors;
using Replication.StateMachines;

namespace Replication.Catalog;

/// <summary>The state machine of the catalog's Raft group.</summary>
internal sealed class CatalogMachine : IStateMachine
{
    private volatile CatalogState _state = CatalogState.Empty;

    /// <summary>Gets the applied changes. Thread-safe.</summary>
    public CatalogState State => _state;

    /// <summary>Gets or sets what is called after each change. It must not block.</summary>
    public Action? Changed { get; set; }

    /// <summary>Tells whether a command may create a group. Others are admitted on a full disk, as they free space.
    /// </summary>
    public static bool AddsData(ReadOnlyMemory<byte> command)
    {
        try
        {
            return CatalogCodec.ReadChanges(command).Any(change => !change.Group.IsRemoved);
        }
        catch (Exception e) when (e is NewerFormatException or MessagePackSerializationException)
        {
            return true;
        }
    }

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        foreach (CatalogChange change in CatalogCodec.ReadChanges(command.ToArray()))
        {
            result.Write([(byte)Execute(change)]);
        }

        Changed?.Invoke();
    }

    public CatalogVerdict Execute(CatalogChange change)
    {
        CatalogVerdict verdict = _state.Judge(change);
        if (verdict == CatalogVerdict.Accepted)
        {
            _state = _state.With(change);
        }

        return verdict;
    }

    public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(_state);

    public void RestoreSnapshot(Stream source)
    {
        using MemoryStream bytes = new();
        source.CopyTo(bytes);
        _state = CatalogState.Empty.WithPage(0, CatalogCodec.ReadChanges(bytes.ToArray()));
        Changed?.Invoke();
    }

    private sealed class Snapshot(CatalogState state) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) => destination.Write(CatalogCodec.WriteChanges(state.Changes));

        public void Dispose()
        {
        }
    }
}
