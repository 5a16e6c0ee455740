using Replication.Groups;
using Replication.Groups.Shell;

namespace Replication.Runtime;

/// <summary>A running group with its executor and its public objects.</summary>
internal sealed record GroupPlace(ReplicaGroup Group, ExecutorLoop Loop, HostedGroup Hosted);
