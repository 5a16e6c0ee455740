using System.Runtime.InteropServices;
using Replication.Cli;

namespace Replication.ProcessTests.Nodes;

public sealed class StopSignalsTests
{
    // Windows ends the process as soon as the handler of a closing console or a shutdown returns.
    [Theory]
    [InlineData(PosixSignal.SIGHUP, true, true)]
    [InlineData(PosixSignal.SIGTERM, true, true)]
    [InlineData(PosixSignal.SIGINT, true, false)]
    [InlineData(PosixSignal.SIGTERM, false, false)]
    public async Task A_handler_waits_for_the_stop_only_if_its_return_ends_the_process(
        PosixSignal signal, bool isWindows, bool waits)
    {
        Thread handler;
        using (StopSignals signals = new())
        {
            handler = new(() => signals.Receive(new(signal), isWindows)) { IsBackground = true };
            handler.Start();

            await UntilAsync(() => signals.Requested.IsCancellationRequested
                && (waits ? handler.ThreadState.HasFlag(ThreadState.WaitSleepJoin) : !handler.IsAlive));
        }

        Assert.True(handler.Join(TimeSpan.FromMinutes(1)));
    }
}
