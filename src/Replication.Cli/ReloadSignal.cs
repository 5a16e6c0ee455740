using System.Runtime.InteropServices;

namespace Replication.Cli;

/// <summary>Makes SIGHUP reload certificates, the policy and token keys instead of ending the process.</summary>
/// <remarks>On Windows SIGHUP means that the console closes, so it belongs to <see cref="StopSignals"/>.</remarks>
internal sealed class ReloadSignal : IDisposable
{
    private readonly PosixSignalRegistration? _signal;

    public ReloadSignal() =>
        _signal = OperatingSystem.IsWindows() ? null : PosixSignalRegistration.Create(PosixSignal.SIGHUP, Receive);

    /// <summary>Gets or sets what reloads them; null while the server starts.</summary>
    public Func<Task>? Reload { get; set; }

    public void Dispose() => _signal?.Dispose();

    private void Receive(PosixSignalContext context)
    {
        context.Cancel = true;

        // The server logs the result.
        _ = Reload?.Invoke();
    }
}
