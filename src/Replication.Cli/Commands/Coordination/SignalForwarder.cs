using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Replication.Cli.Commands;

/// <summary>Passes this process's signals on to a program. Signals that arrive before it starts are queued.</summary>
internal sealed class SignalForwarder : IDisposable
{
    public const int SigHup = 1;
    public const int SigTerm = 15;

    private static readonly (PosixSignal Signal, int Number)[] Forwarded =
        [(PosixSignal.SIGHUP, 1), (PosixSignal.SIGINT, 2), (PosixSignal.SIGQUIT, 3), (PosixSignal.SIGTERM, 15)];

    private readonly Lock _gate = new();
    private readonly Queue<int> _pending = new();
    private readonly PosixSignalRegistration[] _signals;
    private readonly CancellationTokenRegistration _earlier;
    private Process? _program;
    private volatile bool _isStopping;

    /// <param name="signaled">Fires from a signal handler that was registered earlier.</param>
    public SignalForwarder(CancellationToken signaled)
    {
        _signals = Array.ConvertAll(Forwarded, each => PosixSignalRegistration.Create(each.Signal, context =>
        {
            // This process must keep renewing the lock for as long as the program runs.
            context.Cancel = true;
            Forward(each.Number);
        }));

        // .NET picks the handlers when a signal arrives, but runs them later, newest first. So the token can still
        // fire for a signal that the handlers above never see.
        _earlier = signaled.Register(() =>
        {
            if (!IsStopping)
            {
                Forward(SigTerm);
            }
        });
    }

    /// <summary>Gets whether a signal asked the program to end.</summary>
    public bool IsStopping => _isStopping;

    public void Attach(Process program)
    {
        lock (_gate)
        {
            _program = program;
            SendPending();
        }
    }

    public void Dispose()
    {
        _earlier.Dispose();
        Array.ForEach(_signals, signal => signal.Dispose());
        lock (_gate)
        {
            _program = null;
        }
    }

    [DllImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static extern int Send(int processId, int signal);

    private void Forward(int signal)
    {
        lock (_gate)
        {
            // A program that survives SIGHUP has only reloaded its settings.
            _isStopping |= signal != SigHup || _program is { HasExited: true };
            _pending.Enqueue(signal);
            SendPending();
        }
    }

    private void SendPending()
    {
        while (_program is not null && _pending.TryDequeue(out int signal))
        {
            if (!OperatingSystem.IsWindows() && !_program.HasExited)
            {
                _ = Send(_program.Id, signal);
            }
        }
    }
}
