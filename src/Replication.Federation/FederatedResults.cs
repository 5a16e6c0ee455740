namespace Replication.Federation;

/// <summary>The result of reading one key.</summary>
/// <param name="Result">The value with the source's metadata.</param>
/// <param name="Coverage">Where it came from.</param>
public readonly record struct FederatedValue(KeyValueReadResult Result, CoverageMap Coverage)
{
    /// <summary>Gets whether there is a value. If not, see <see cref="IsAbsent"/>.</summary>
    public bool Found => Result.Found;

    /// <summary>Gets whether the key is known not to exist. It is false if the coverage is incomplete.</summary>
    public bool IsAbsent => !Found && Coverage.IsComplete;

    /// <summary>Gets the value; empty if there is none.</summary>
    public ReadOnlyMemory<byte> Value => Result.Value;
}

/// <summary>One page of a federated scan.</summary>
/// <param name="Items">The keys in scan order. Only the last page can be empty.</param>
/// <param name="Count">The number of items, or of keys in the range for a count-only query.</param>
/// <param name="Coverage">The coverage from the end of the previous page to the end of this one.</param>
/// <param name="ResumeToken">Continues the same query on any reader with the same mounts; null at the end.</param>
public sealed record FederatedPage(
    IReadOnlyList<KeyValueItem> Items, long Count, CoverageMap Coverage, string? ResumeToken)
{
    /// <summary>Gets whether part of the range is still to be read.</summary>
    public bool HasMore => ResumeToken is not null;
}

/// <summary>A mount could not be read, and the request does not permit leaving it out.</summary>
/// <param name="failure">The range that could not be read.</param>
/// <param name="innerException">The error of the last source that was asked.</param>
public sealed class FederatedReadException(CoverageEntry failure, Exception? innerException = null)
    : ReplicationException(Describe(failure), innerException)
{
    /// <summary>Gets the range that could not be read, and why.</summary>
    public CoverageEntry Failure { get; } = failure;

    /// <summary>Gets whether the same request may succeed later.</summary>
    public override bool IsSafeToRetry => Failure.Status is CoverageStatus.Missing or CoverageStatus.TimedOut;

    private static string Describe(CoverageEntry failure) => failure.Status == CoverageStatus.Filtered
        ? $"The key may exist, but mount '{failure.Mount}' omits keys: {failure.Reason}. "
            + "To accept that, read it with FederatedReader.GetAsync."
        : $"Mount '{failure.Mount}' cannot be read: {failure.Reason}. " + failure.Status switch
        {
            CoverageStatus.Denied => "Read another range, or allow partial results.",
            CoverageStatus.Unsupported => "Change the request or the source's settings, or allow partial results.",
            _ => "Check the source and its settings, or allow partial results.",
        };
}
