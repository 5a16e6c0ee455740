using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>What this node says of itself, and what it thinks of what others say. Callable from any thread.</summary>
internal interface IPeerJudge
{
    PeerHello Hello { get; }

    /// <inheritdoc cref="PeerHandshake.Address"/>
    Uri Address { set; }

    /// <summary>As <see cref="PeerHandshake.Judge"/>, but its disk flush does not block the caller.</summary>
    Task<(string? Refusal, int Version)> JudgeAsync(
        PeerHello hello, NodeId expected, NodeId authenticated, CancellationToken cancellationToken);

    /// <inheritdoc cref="PeerHandshake.Refuses"/>
    bool Refuses(NodeId peer) => false;

    /// <inheritdoc cref="PeerHandshake.NoticeFor"/>
    Task<byte[]?> NoticeForAsync(PeerHello hello, NodeId authenticated, CancellationToken cancellationToken) =>
        Task.FromResult<byte[]?>(null);

    /// <inheritdoc cref="PeerHandshake.TakeRefusal"/>
    Task TakeRefusalAsync(
        PeerHello hello, NodeId expected, NodeId authenticated, byte[] notice, CancellationToken cancellationToken) =>
        Task.CompletedTask;
}

/// <summary>Judges by the data directory.</summary>
internal sealed class DirectoryJudge(PeerHandshake handshake) : IPeerJudge
{
    private readonly BlockingWork _disk = new();

    public PeerHello Hello => handshake.Hello;

    public Uri Address
    {
        set => handshake.Address = value;
    }

    public Task<(string? Refusal, int Version)> JudgeAsync(
        PeerHello hello, NodeId expected, NodeId authenticated, CancellationToken cancellationToken) =>
        _disk.RunAsync(
            () => (
                handshake.Admit(hello, expected, authenticated, recordsStart: !expected.IsNone, out int version),
                version),
            cancellationToken);

    public bool Refuses(NodeId peer) => handshake.Refuses(peer);

    public Task<byte[]?> NoticeForAsync(PeerHello hello, NodeId authenticated, CancellationToken cancellationToken) =>
        _disk.RunAsync(() => handshake.NoticeFor(hello, authenticated), cancellationToken);

    public Task TakeRefusalAsync(
        PeerHello hello, NodeId expected, NodeId authenticated, byte[] notice, CancellationToken cancellationToken) =>
        _disk.RunAsync(
            () =>
            {
                handshake.TakeRefusal(hello, expected, authenticated, notice);
                return true;
            },
            cancellationToken);
}
