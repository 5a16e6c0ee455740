using System.Runtime.CompilerServices;
using Replication.Grpc;

// Programs compiled against earlier releases look for these types in this assembly.
[assembly: TypeForwardedTo(typeof(CertificateFiles))]
[assembly: TypeForwardedTo(typeof(ForwardingReader))]
[assembly: TypeForwardedTo(typeof(GatewayCoverage))]
[assembly: TypeForwardedTo(typeof(GatewayCoverageStatus))]
[assembly: TypeForwardedTo(typeof(GatewayPartialResults))]
[assembly: TypeForwardedTo(typeof(GatewayResult<>))]
[assembly: TypeForwardedTo(typeof(GeoReplicationClient))]
[assembly: TypeForwardedTo(typeof(GroupMembership))]
[assembly: TypeForwardedTo(typeof(RemoteGateway))]
[assembly: TypeForwardedTo(typeof(RemoteGroupStatus))]
[assembly: TypeForwardedTo(typeof(RemoteKeyValueStore))]
[assembly: TypeForwardedTo(typeof(RemoteNodeStatus))]
[assembly: TypeForwardedTo(typeof(RemoteReplicatedLog))]
[assembly: TypeForwardedTo(typeof(RemoteStateMachine))]
[assembly: TypeForwardedTo(typeof(ReplicationClient))]
[assembly: TypeForwardedTo(typeof(ReplicationClientOptions))]
