using System.Globalization;
using System.Net.Sockets;

namespace Replication.Federation.PostgreSql;

/// <summary>Finds the hosts of a connection string that have gone silent. Thread-safe.</summary>
/// <remarks>Npgsql tries such a host again every 10 s, and every read then waits 15 s for it.</remarks>
/// <param name="hosts">The hosts, separated by commas.</param>
/// <param name="defaultPort">The port of a host that has none.</param>
/// <param name="changed">Called after <see cref="Responsive"/> has changed.</param>
internal sealed class HostWatch(string hosts, int defaultPort, Action changed) : IAsyncDisposable
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(3), Interval = TimeSpan.FromSeconds(2);

    // An SSLRequest. Every server responds to it with one byte, without a login.
    private static readonly byte[] Probe = [0, 0, 0, 8, 0x04, 0xD2, 0x16, 0x2F];

    private readonly string[] _all = hosts.Split(',');
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _gate = new();
    private Task _watch = Task.CompletedTask;
    private volatile string _responsive = hosts;

    /// <summary>Gets the hosts without the silent ones; all of them if none responds.</summary>
    public string Responsive => _responsive;

    /// <summary>Probes the hosts until all of them respond.</summary>
    public void Suspect()
    {
        lock (_gate)
        {
            _watch = _watch.IsCompleted ? Task.Run(WatchAsync) : _watch;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task WatchAsync()
    {
        for (bool isAnySilent = true; isAnySilent && !_stop.IsCancellationRequested;)
        {
            bool[] responds = await Task.WhenAll(_all.Select(RespondsAsync)).ConfigureAwait(false);
            isAnySilent = responds.Contains(false);
            string next = string.Join(',', responds.Contains(true) ? _all.Where((_, i) => responds[i]) : _all);
            if (Interlocked.Exchange(ref _responsive, next) != next)
            {
                changed();
            }

            await Task.Delay(Interval, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> RespondsAsync(string entry)
    {
        (string host, int port) = Split(entry.Trim());
        if (host is [] or ['/' or '@', ..])
        {
            return true;
        }

        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        timeout.CancelAfter(ProbeTimeout);
        using Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(host, port, timeout.Token).ConfigureAwait(false);
            await socket.SendAsync(Probe, timeout.Token).ConfigureAwait(false);
            await socket.ReceiveAsync(new byte[1], timeout.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is SocketException or ArgumentException or OperationCanceledException)
        {
            // A prompt refusal costs Npgsql no time.
            return e is not OperationCanceledException;
        }
    }

    // An IPv6 address has a port only if it is in brackets.
    private (string Host, int Port) Split(string entry) =>
        entry.LastIndexOf(':') is > 0 and int colon && (entry[colon - 1] == ']' || entry.IndexOf(':') == colon)
        && int.TryParse(entry.AsSpan(colon + 1), CultureInfo.InvariantCulture, out int port)
            ? (entry[..colon].Trim('[', ']'), port)
            : (entry.Trim('[', ']'), defaultPort);
}
