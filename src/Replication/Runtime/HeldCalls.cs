using Replication.Groups.Shell;
using Replication.Hosting;

namespace Replication.Runtime;

/// <summary>Calls that start together: see <see cref="ReplicaHost.HoldCalls"/>.</summary>
internal readonly ref struct HeldCalls
{
    private readonly bool _isHolding;

    internal HeldCalls(bool isHolding)
    {
        _isHolding = isHolding;
        CallHold.Begin();
    }

    /// <summary>Starts the calls that were begun since.</summary>
    public void Dispose()
    {
        if (_isHolding)
        {
            CallHold.End();
        }
    }
}
