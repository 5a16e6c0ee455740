using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>Holds the state that readers see, and captures snapshots of it on any thread.</summary>
/// <remarks>A capture that finds a gate shut tries again, because a newer state has been published by then.</remarks>
internal sealed class StatePublisher(PublishedState first, ValueReader values)
{
    private PublishedState _current = first;

    /// <summary>Gets or sets the published state. Only the engine's owner sets it.</summary>
    public PublishedState Current
    {
        get => Volatile.Read(ref _current);
        set => Volatile.Write(ref _current, value);
    }

    /// <inheritdoc cref="IKeyValueEngine.CaptureSnapshot"/>
    public EngineSnapshot Capture()
    {
        while (true)
        {
            PublishedState state = Current;
            if (state.TryEnter())
            {
                return new(state.Root, state.Id, state.Timestamp, values, state.AddressGate, state.VersionGate)
                {
                    OtherRoots = state.OtherRoots,
                    Metadata = state.Metadata,
                    Generation = state.Generation,
                };
            }
        }
    }

    /// <inheritdoc cref="IKeyValueEngine.CaptureSnapshotAt"/>
    public EngineSnapshot? CaptureAt(HybridTimestamp timestamp) => CaptureEarlier(timestamp, pin: null);

    /// <summary>Captures the state at a log time, even before the version window. The versions that it needs are not
    /// pruned as long as an earlier snapshot is open.</summary>
    /// <param name="pin">A result of <see cref="Capture"/> that stays open until the result is disposed.</param>
    /// <param name="timestamp">The log time.</param>
    /// <returns>Null if it is before the pin or not published, or if the state was replaced since the pin.</returns>
    public EngineSnapshot? CaptureSince(EngineSnapshot pin, HybridTimestamp timestamp) =>
        CaptureEarlier(timestamp, pin);

    private EngineSnapshot? CaptureEarlier(HybridTimestamp timestamp, EngineSnapshot? pin)
    {
        while (true)
        {
            PublishedState state = Current;
            if (timestamp < (pin?.Timestamp ?? state.Floor) || timestamp > state.Timestamp
                || (pin is not null && state.Generation != pin.Generation))
            {
                return null;
            }

            if (state.TryEnter())
            {
                (LogId id, HybridTimestamp at) = state.Timeline.At(timestamp);
                return new(state.Root, id, at, values, state.AddressGate, state.VersionGate)
                {
                    OtherRoots = state.OtherRoots,
                    IsReadOnce = pin is not null,
                };
            }
        }
    }
}
