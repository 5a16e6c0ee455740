using System.Runtime.ExceptionServices;

namespace Replication.Log.Producing.Shell;

/// <summary>The failures of a producer's enqueued records since its last report. Guarded by the producer's lock.
/// </summary>
internal sealed class FailureReport
{
    /// <summary>Gets or sets the failure that ended sending.</summary>
    public ExceptionDispatchInfo? Failure { get; set; }

    /// <summary>Gets or sets the error of the first record that the node refused for its size or headers.</summary>
    public ExceptionDispatchInfo? Refusal { get; set; }

    public bool IsReported { get; set; }
}
