using System.Diagnostics.CodeAnalysis;

namespace Replication.Storage.Engine.Spilling.Shell;

/// <inheritdoc/>
/// <param name="hugeEntries">How many huge entries are applied at once. Three times as many may be large.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores never create a wait handle.")]
internal sealed class ApplyGate(int hugeEntries) : IApplyGate
{
    private static readonly TimeSpan WaitTime = TimeSpan.FromMilliseconds(250);

    private readonly SemaphoreSlim _large = new(3 * hugeEntries);
    private readonly SemaphoreSlim _huge = new(hugeEntries);

    public bool TryEnter(EntrySize size) => SlotsOf(size).Wait(WaitTime);

    public void Exit(EntrySize size) => SlotsOf(size).Release();

    public void Pause() => Thread.Sleep(WaitTime);

    private SemaphoreSlim SlotsOf(EntrySize size) => size == EntrySize.Huge ? _huge : _large;
}
