// Releases up to 0.5 have their public types in these namespaces.
global using Replication.Coordination;
global using Replication.Encryption;
global using Replication.Errors;
global using Replication.Kv;
global using Replication.Log;
global using Replication.Partitioning;
global using Replication.Primitives;
global using Replication.Sessions;
global using Replication.Storage.Engine;
global using Replication.Storage.Files;
global using Replication.Storage.Identity;
global using Replication.Storage.Inspection;
global using Replication.Storage.Records;
global using Replication.Storage.Snapshots;
global using Replication.Transport.InMemory;

// The earliest releases lack some of them.
namespace Replication.Coordination { }
namespace Replication.Encryption { }
namespace Replication.Partitioning { }
