using Replication.Hosting;

namespace Replication.Transport;

/// <summary>A handler that tells its transport when to stop reading bulk messages.</summary>
internal interface IPacedHandler : ITransportHandler
{
    bool IsFull { get; }
}
