using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Security;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Founding;

/// <summary>A node that has never run, until a bootstrap or an existing cluster starts it. Thread-safe.</summary>
internal sealed partial class WaitingNode(
    FoundingDirectory directory, GrpcTransportOptions options, ILogger logger, TimeProvider time)
{
    public FoundingDirectory Directory => directory;

    /// <summary>Gets what lets the node start. It fails if the disk does.</summary>
    public TaskCompletionSource Start { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Gets the id that the node's certificate must name. An empty node may already have the one for its
    /// next id, but that of another founder is a mistake.</summary>
    public NodeId CertifiedId(TlsCredentials credentials) =>
        directory.IsEmpty && credentials.Certificate is { } own
            && NodeCertificateName.TryFind(own, out NodeCertificateName name)
            && (directory.Founder is null || directory.Members.All(member => member.NodeId != name.NodeId))
            ? name.NodeId
            : directory.Identity.NodeId;

    public Candidate Describe()
    {
        bool isEmpty = directory.IsEmpty;
        if (!isEmpty && !directory.IsPrepared)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "The node is starting."));
        }

        NodeIdentity identity = directory.Identity with { NodeId = PreferredId() };
        return new(identity, isEmpty, directory.Founder, [.. directory.Members.Select(member => member.NodeId)]);
    }

    /// <exception cref="ArgumentException">The node could not start under that id with those members.</exception>
    public void CheckSettings(NodeId id, IReadOnlyList<ClusterMember> members)
    {
        GrpcTransportOptionsValidation.Validate(options, directory.Identity with { NodeId = id }, members);
        NodeCertificateName name = new(directory.Identity.ClusterId, id);
        try
        {
            if (options.UsesTls)
            {
                OwnCertificate.ValidateNode(Load(id), name, time.GetUtcNow());
            }
        }
        catch (ArgumentException e)
        {
            string remedy = options.CertificateFiles?.ForNode(id.Value).CertificatePath is { Length: > 0 } path
                ? $"Install it as '{path}', with its key,"
                : "Restart the node with it,";
            string problem = $"It needs a certificate for node {id}, with the URI {name}. {remedy} and repeat the "
                + $"command. {e.Message}";
            LogCannotStart(logger, problem);
            throw new ArgumentException(problem, e);
        }
    }

    public void Enroll(NodeId id, IReadOnlyList<ClusterMember> members)
    {
        try
        {
            if (directory.TryEnroll(id, members))
            {
                LogEnrolled(logger, id.Value);
                Start.TrySetResult();
            }
        }
        catch (StorageFailedException e)
        {
            Start.TrySetException(e);
            throw;
        }
    }

    [LoggerMessage(5680, LogLevel.Information,
        "This node joins the cluster as node {Node}. Its data directory keeps that id; its settings need no change.")]
    private static partial void LogEnrolled(ILogger logger, int node);

    [LoggerMessage(5681, LogLevel.Warning, "This node cannot start yet. {Problem}")]
    private static partial void LogCannotStart(ILogger logger, string problem);

    private NodeId PreferredId()
    {
        try
        {
            return CertifiedId(Load(directory.Identity.NodeId));
        }
        catch (ArgumentException)
        {
            // CheckSettings reports what is wrong with the files.
            return directory.Identity.NodeId;
        }
    }

    // The operator may have replaced the files a moment ago.
    private TlsCredentials Load(NodeId id) => new CertificateSource(
        new(options.Certificate, options.IntermediateCertificates, options.Authorities),
        options.CertificateFiles?.ForNode(id.Value), _ => { }, NullLogger.Instance).Current;
}
