using System.Net;
using System.Net.Sockets;

namespace Replication.Grpc.Wire;

/// <summary>Opens a TCP connection to whichever address of a host accepts first.</summary>
/// <remarks>Attempts are staggered and overlap, so an address that drops packets does not hide the others.</remarks>
internal static class SocketConnector
{
    private static readonly TimeSpan MaxStagger = TimeSpan.FromMilliseconds(200);

    // All attempts start within this time, which is half of the default connect timeout.
    private static readonly TimeSpan StartWindow = TimeSpan.FromMilliseconds(500);

    /// <summary>Resolves a host name, without blocking the caller, and connects to it.</summary>
    /// <returns>A connected socket. The caller owns it.</returns>
    /// <exception cref="SocketException">The name is unknown, or every address failed.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public static Task<Socket> ConnectAsync(string host, int port, CancellationToken cancellationToken) =>
        ConnectAsync(host, port, HostResolver.Default, rotation: 0, cancellationToken);

    /// <summary>Connects, starting with the address at index <paramref name="rotation"/> modulo their count.</summary>
    /// <remarks>A frozen process still accepts TCP connections. To get past it, raise the rotation on retry.</remarks>
    public static async Task<Socket> ConnectAsync(
        string host, int port, HostResolver resolver, uint rotation, CancellationToken cancellationToken)
    {
        IPAddress[] addresses = await resolver.ResolveAsync(host, cancellationToken).ConfigureAwait(false);
        if (addresses.Length == 0)
        {
            throw new SocketException((int)SocketError.HostNotFound);
        }

        int first = (int)(rotation % addresses.Length);
        Queue<IPAddress> untried = new([.. addresses[first..], .. addresses[..first]]);
        TimeSpan stagger = TimeSpan.FromTicks(Math.Min(MaxStagger.Ticks, StartWindow.Ticks / addresses.Length));
        using CancellationTokenSource race = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> attempts = [];
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (untried.TryDequeue(out IPAddress? address))
                {
                    attempts.Add(AttemptAsync(new IPEndPoint(address, port), race.Token));
                }

                Task next = Task.Delay(untried.Count > 0 ? stagger : Timeout.InfiniteTimeSpan, race.Token);
                if (await Task.WhenAny([.. attempts, next]).ConfigureAwait(false) is Task<Socket> ended)
                {
                    attempts.Remove(ended);
                    if (ended.Exception is null || attempts.Count + untried.Count == 0)
                    {
                        return await ended.ConfigureAwait(false);
                    }
                }
            }
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> loser in attempts)
            {
                await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (loser.IsCompletedSuccessfully)
                {
                    loser.Result.Dispose();
                }
            }
        }
    }

    private static async Task<Socket> AttemptAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(address, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
