using System.Runtime.CompilerServices;
using Replication;

// Programs compiled against earlier releases look for these types in this assembly.
[assembly: TypeForwardedTo(typeof(ReplicationClientBuilder))]
