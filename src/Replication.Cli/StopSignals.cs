using System.Runtime.InteropServices;

namespace Replication.Cli;

/// <summary>SIGTERM, SIGINT and SIGQUIT as one token; a second signal ends the process the system's way.</summary>
/// <remarks>Windows sends SIGTERM at shutdown and SIGHUP when the console closes. It ends the process as soon as their
/// handler returns, or after a few seconds, so there the handler waits until this is disposed.</remarks>
internal sealed class StopSignals : IDisposable
{
    private readonly CancellationTokenSource _requested = new();
    private readonly TaskCompletionSource _stopped = new();
    private readonly PosixSignalRegistration[] _registrations;

    public StopSignals()
    {
        PosixSignal[] signals = [PosixSignal.SIGTERM, PosixSignal.SIGINT, PosixSignal.SIGQUIT];
        _registrations = Array.ConvertAll(
            OperatingSystem.IsWindows() ? [.. signals, PosixSignal.SIGHUP] : signals,
            signal => PosixSignalRegistration.Create(signal, context => Receive(context, OperatingSystem.IsWindows())));
    }

    /// <summary>Gets the token that fires at the first signal.</summary>
    public CancellationToken Requested => _requested.Token;

    /// <summary>Gets the name of the first signal.</summary>
    public string Name { get; private set; } = "";

    public void Dispose()
    {
        _stopped.TrySetResult();
        foreach (PosixSignalRegistration registration in _registrations)
        {
            registration.Dispose();
        }

        _requested.Dispose();
    }

    internal void Receive(PosixSignalContext context, bool isWindows)
    {
        if (!_requested.IsCancellationRequested)
        {
            context.Cancel = true;
            Name = context.Signal.ToString();
            _requested.Cancel();
        }

        if (isWindows && context.Signal is PosixSignal.SIGTERM or PosixSignal.SIGHUP)
        {
            _stopped.Task.Wait();
        }
    }
}
