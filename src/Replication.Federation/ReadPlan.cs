namespace Replication.Federation;

/// <summary>How a key would be read from one mount.</summary>
/// <param name="Mount">The prefix of the mount.</param>
/// <param name="SourceKey">The key as the sources know it.</param>
/// <param name="Steps">The requests, in the order in which they would be tried.</param>
/// <param name="Excluded">The sources that would not be asked at a level.</param>
public sealed record ReadPlan(
    string Mount, ReadOnlyMemory<byte> SourceKey, IReadOnlyList<PlannedSource> Steps,
    IReadOnlyList<PlannedSource> Excluded);

/// <summary>A source in a <see cref="ReadPlan"/>.</summary>
/// <param name="Source">Its name.</param>
/// <param name="Region">Its region, if it has one.</param>
/// <param name="Level">The level of the request.</param>
/// <param name="Reason">Why it has this place in the order, or why it is excluded.</param>
public sealed record PlannedSource(string Source, string? Region, ReadLevel Level, string Reason);
