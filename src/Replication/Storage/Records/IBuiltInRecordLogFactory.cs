using Replication.Hosting;

namespace Replication.Storage.Records;

/// <summary>A factory whose logs are all a <see cref="RecordLog"/>. Only those can be encrypted, because the node must
/// know where their old plain text lies.</summary>
internal interface IBuiltInRecordLogFactory : IRecordLogFactory;
