using Microsoft.Extensions.Logging;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;

namespace Replication.Grpc;

/// <summary>What a further client port shares with the node's own. The transport owns all of it.</summary>
internal sealed record PortResources(
    GrpcTransportOptions Options, TlsSettings Tls, ConnectionLimiter Connections, AccessGate? Gate,
    ILoggerFactory Loggers, TimeProvider Time, PortMemory Memory);
