using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Storage.Engine;

/// <summary>Lets a group schedule the compaction of the built-in engine.</summary>
internal sealed class EngineCompaction(LsmEngine engine) : IMachineCompaction
{
    public LsmEngine Engine => engine;

    public bool IsDue => engine.Compactor.IsDue;

    public bool NeedsPolling => engine.Compactor.NeedsPolling;

    public bool IsBehind => engine.Compactor.IsBehind;

    public bool CanPurge => engine.Compactor.CanPurge;

    public bool HasPurged => engine.Compactor.HasPurged;

    public long AppliedBytes => engine.TotalMemtableBytes;

    public long BytesPerStep => engine.Store.Folder.Sizes.SmallBytes;

    public static EngineCompaction? Of(IKeyValueEngine engine) => engine is LsmEngine own ? new(own) : null;

    public void TakeOver() => engine.IsCompactedByOwner = true;

    public void Step(long promisedBytes, bool isBusy, bool mayPurge = false) =>
        engine.Compactor.Step(promisedBytes, isBusy, mayPurge);

    public void Refresh() => engine.Refresh();

    public void Cancel() => engine.Compactor.Cancel();
}
