using Replication.Groups;

namespace Replication.Tests.Groups;

/// <summary>What a <see cref="SteppedNode"/>'s executor is told of the log's writer.</summary>
internal sealed class SteppedWriter : IPollingWriter
{
    public bool IsPolling { get; set; }

    public int Offers { get; private set; }

    public void OfferProcessor() => Offers++;
}
