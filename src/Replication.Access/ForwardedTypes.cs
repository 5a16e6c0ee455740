using System.Runtime.CompilerServices;
using Replication.Access;

// Programs compiled against earlier releases look for these types in this assembly.
[assembly: TypeForwardedTo(typeof(AccessDeniedException))]
[assembly: TypeForwardedTo(typeof(Principal))]
