using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Replication.Grpc.Peers;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation;
using Replication.Transport;

namespace Replication.Grpc.Tests.Peers;

public class SlowDependencyTests
{
    private static readonly TimeSpan Patience = Wait.Patience;

    [Fact]
    public async Task The_flush_of_a_handshake_blocks_neither_its_caller_nor_the_thread_pool()
    {
        FaultyFileSystem disk = new(new InMemoryFileSystem());
        DataDirectory.Initialize(disk, MemoryJudge.Cluster, new NodeId(1), TestCluster.OnLoopback(2), Guid.NewGuid());
        using DataDirectory directory = DataDirectory.Open(disk, MemoryJudge.Cluster, new NodeId(1));
        using ManualResetEventSlim resume = new();
        TaskCompletionSource<bool> isOnPool = new(TaskCreationOptions.RunContinuationsAsynchronously);
        disk.FailOn(
            _ => isOnPool.TrySetResult(Thread.CurrentThread.IsThreadPoolThread) && !resume.Wait(Patience),
            nth: 0,
            DiskError.NoSpace);

        MemoryJudge peer = new(2, versionMin: PeerMessageCodec.Version, versionMax: PeerMessageCodec.VersionMax);
        var result = new DirectoryJudge(new PeerHandshake(directory))
            .JudgeAsync(peer.Hello, NodeId.None, NodeId.None, default);

        Assert.False(await isOnPool.Task.WaitAsync(Patience));
        Assert.False(result.IsCompleted);
        resume.Set();
        Assert.Null((await result).Refusal);
    }

    [Fact]
    public async Task A_TLS_handshake_leaves_the_socket_thread_and_later_traffic_stays_on_it()
    {
        Pipe socket = new(new PipeOptions(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
        await using DefaultConnectionContext connection = new() { Transport = new Ends(socket.Reader, socket.Writer) };
        await HandshakeInput.Begin(_ => Task.CompletedTask)(connection);
        Assert.True(await ResumesOnPoolAsync(connection.Transport.Input.AsStream()));
        await HandshakeInput.End(_ => Task.CompletedTask)(connection);
        Assert.False(await ResumesOnPoolAsync(connection.Transport.Input.AsStream()));
        Assert.True(await ResumesOnPoolAsync(new HandshakeStream(socket.Reader.AsStream())));

        Task<bool> ResumesOnPoolAsync(Stream input)
        {
            Task<bool> isOnPool = input.ReadAsync(new byte[1]).AsTask().ContinueWith(
                _ => Thread.CurrentThread.IsThreadPoolThread,
                default,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default);
            Thread socketThread = new(() => socket.Writer.AsStream().WriteByte(1));
            socketThread.Start();
            socketThread.Join();
            return isOnPool;
        }
    }

    [Fact]
    public async Task A_silent_first_address_of_a_peer_does_not_hide_the_second()
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        IPAddress first = OperatingSystem.IsMacOS() ? IPAddress.IPv6Loopback : IPAddress.Parse("127.0.0.2");
        await using TestNode one = new(1, members);
        await using TestNode two = await new TestNode(2, members).StartAsync();
        using TcpListener silent = new(first, members[1].Address.Port);
        silent.Start();
        PeerLinkSettings settings = new()
        {
            Peer = two.Id,
            Address = new Uri($"http://localhost:{members[1].Address.Port}"),
            Resolver = new HostResolver(_ => [first, IPAddress.Loopback]),
            ConnectTimeout = TimeSpan.FromMilliseconds(500),
            ReconnectDelayMin = TimeSpan.FromMilliseconds(5),
            ReconnectDelayMax = TimeSpan.FromMilliseconds(5),
            KeepAliveInterval = Patience,
            KeepAliveTimeout = Patience,
            QueueMessagesMax = 1,
            ControlQueueBytesMax = 1,
            BulkQueueBytesMax = 1,
            Time = TimeProvider.System,
        };
        await using PeerLink link = new(settings, one.Judge, one, one.Log);
        link.Start();

        await link.WhenUp.WaitAsync(Patience);
        Assert.True(silent.Pending());
    }

    [Fact]
    public async Task A_blocked_logger_does_not_keep_peers_from_connecting()
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        TaskCompletionSource resume = new();
        await using TestNode one = new(1, members);
        await using TestNode two = await new TestNode(2, members).StartAsync();
        one.Log.Gate = resume.Task;
        try
        {
            await Task.Run(one.StartAsync).WaitAsync(Patience);
            await Task.WhenAll(one.ConnectedTo(2), two.ConnectedTo(1));
        }
        finally
        {
            resume.SetResult();
        }

        await one.Log.LineAsync(2030);
    }

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
