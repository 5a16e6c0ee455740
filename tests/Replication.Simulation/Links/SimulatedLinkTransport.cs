using System.Runtime.CompilerServices;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>The link transport of one process. A request may arrive late, twice or never, and at any node. A stream
/// keeps its order and stalls at its first lost message.</summary>
internal sealed class SimulatedLinkTransport(GeoWorld world, Site home, NodeProcess process) : ILinkTransport
{
    private const long Timeout = 1_500 * GeoWorld.Millisecond;

    private LinkCaller Caller => new(IsOperator: false, home.Address.ClusterId);

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        LinkCall? kind = group == StandbyMessage.Group ? null : LinkMessage.Decode(request).Call;
        Exchange call = Open(cluster, group, kind == LinkCall.Drain ? GeoFaults.StallDrain(world) : 0, ServeAsync);
        if (world.Network.DrawLateness() is { } lateness)
        {
            home.Cluster.Probes.Reached(Probe.LinkCallRepeated);
            Open(cluster, group, lateness, ServeAsync).IsClosed = true;
        }

        long sentAt = world.Timeline.Now;
        ReadOnlyMemory<byte> reply = await ReceiveAsync(call).ConfigureAwait(false);
        if (kind == LinkCall.Probe)
        {
            world.AnsweredProbes[process] = sentAt;
        }

        return reply;

        async Task ServeAsync(SiteNode server, Exchange exchange) => Send(exchange, new Reply(kind is null
            ? await exchange.Peer.Standby!.NodeOf(server).Agent.CallAsync(request, Caller, cancellationToken)
                .ConfigureAwait(false)
            : await server.Links.Server.CallAsync(request, Caller, cancellationToken).ConfigureAwait(false)));
    }

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ClusterAddress cluster,
        string group,
        ReadOnlyMemory<byte> request,
        Func<long, bool> admits,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Exchange stream = Open(cluster, group, 0, (server, exchange) => ServeStreamAsync(server, exchange, request));
        try
        {
            while (await ReceiveAsync(stream).ConfigureAwait(false) is { IsEmpty: false } message
                && admits(message.Length))
            {
                yield return message;
            }
        }
        finally
        {
            stream.IsClosed = true;
        }
    }

    private async Task ServeStreamAsync(SiteNode server, Exchange exchange, ReadOnlyMemory<byte> request)
    {
        await foreach (ReadOnlyMemory<byte> message in
            server.Links.Server.StreamAsync(request, Caller, CancellationToken.None).ConfigureAwait(false))
        {
            await SimulatedCallback.DelayAsync(server.Process, message.Length * world.Network.TimePerByte)
                .ConfigureAwait(false);
            exchange.IsClosed |= world.Network.Stalls > 0;
            Send(exchange, new Reply(message));
            if (exchange.IsClosed)
            {
                break;
            }
        }

        Send(exchange, default);
    }

    private Exchange Open(ClusterAddress cluster, string group, long lateness, Func<SiteNode, Exchange, Task> serve)
    {
        // Messages for a whole cluster go to its first group, which stands in for the catalog.
        Site peer = world.Sites.First(site => site.Address.ClusterId == cluster.ClusterId);
        Exchange exchange = new(peer.Groups.FirstOrDefault(each => each.Name == group)
            ?? (group == SimulatedGroup.ScratchStore ? peer.Standby!.ListedScratch : null) ?? peer.Groups[0]);
        if (world.Network.DelayOf(home, exchange.Peer, isReply: false) is { } delay)
        {
            SimulatedCallback.After(home.Cluster, lateness + delay, () => Deliver(exchange, serve));
        }

        return exchange;
    }

    private void Deliver(Exchange exchange, Func<SiteNode, Exchange, Task> serve)
    {
        if (exchange.Group.Pick(leaderChance: 0.8) is not { } server)
        {
            Send(exchange, new Reply(default, "The connection was refused."));
            return;
        }

        _ = world.RunAsync(server.Process, async () =>
        {
            try
            {
                await serve(server, exchange).ConfigureAwait(false);
            }
            catch (ReplicationException error)
            {
                Send(exchange, new Reply(default, error.Message));
            }
        });
    }

    private void Send(Exchange exchange, Reply reply)
    {
        if (exchange.IsClosed || process.IsGone || world.Network.Silent.Contains(exchange.Group)
            || world.Network.DelayOf(exchange.Peer, home, isReply: true) is not { } delay)
        {
            exchange.IsClosed = true;
            return;
        }

        world.Timeline.Note(StateHash.Of(reply.Bytes.Span));
        exchange.Replies.Enqueue(reply);
        exchange.LastArrival = Math.Max(exchange.LastArrival, world.Timeline.Now + delay);
        SimulatedCallback.After(process, exchange.LastArrival - world.Timeline.Now, () =>
        {
            exchange.Arrived++;
            exchange.Waiter?.TrySetResult();
        });
    }

    private async Task<ReadOnlyMemory<byte>> ReceiveAsync(Exchange exchange)
    {
        if (exchange.Arrived == 0)
        {
            TaskCompletionSource waiter = exchange.Waiter = new TaskCompletionSource();
            SimulatedCallback.After(process, Timeout, () => waiter.TrySetResult());
            await waiter.Task.ConfigureAwait(false);
        }

        Reply reply = exchange.Arrived-- > 0 ? exchange.Replies.Dequeue() : new Reply(default, "The call timed out.");
        return reply.Error is null ? reply.Bytes : throw new ReplicationException(reply.Error);
    }

    // Empty bytes without an error end a stream.
    private readonly record struct Reply(ReadOnlyMemory<byte> Bytes, string? Error = null);

    private sealed class Exchange(SiteGroup group)
    {
        public SiteGroup Group => group;

        public Site Peer => group.Site;

        public Queue<Reply> Replies { get; } = new();

        /// <summary>Gets or sets how many of the queued replies have reached the caller.</summary>
        public int Arrived { get; set; }

        public long LastArrival { get; set; }

        public TaskCompletionSource? Waiter { get; set; }

        public bool IsClosed { get; set; }
    }
}
