using System.Runtime.InteropServices;

namespace Replication.Cli;

/// <summary>Makes SIGHUP reload certificates, the policy and token keys instead of ending the process.</summary>
internal sealed class ReloadSignal : IDisposable
{
    private readonly PosixSignalRegistration _registration;

    public ReloadSignal() => _registration = PosixSignalRegistration.Create(PosixSignal.SIGHUP, context =>
    {
        context.Cancel = true;

        // The server logs the result.
        _ = Reload?.Invoke();
    });

    /// <summary>Gets or sets what reloads them; null while the server starts.</summary>
    public Func<Task>? Reload { get; set; }

    public void Dispose() => _registration.Dispose();
}
