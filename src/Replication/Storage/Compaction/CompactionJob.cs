using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Compaction;

/// <summary>Tables to merge into a deeper level, or to rewrite at their own.</summary>
/// <param name="Tree">The index of their tree.</param>
/// <param name="Inputs">Runs or parts of runs of one level, newest first.</param>
/// <param name="Level">Where the result goes.</param>
internal sealed record CompactionJob(int Tree, SortedRun[] Inputs, int Level)
{
    /// <summary>Gets the key at which the next step starts.</summary>
    public byte[] From { get; init; } = [];

    /// <summary>Gets the value files whose values move out; null to let the planner choose.</summary>
    public Table[]? ValueFiles { get; init; }

    /// <summary>Gets what is called after the last step.</summary>
    public Action? Completed { get; init; }

    public bool IsInPlace => Inputs[0].Level == Level;

    public IEnumerable<Table> Tables => Inputs.SelectMany(run => run.Tables);

    /// <summary>Gets a job for one table of the oldest run; null if this one has begun or cannot be split.</summary>
    public CompactionJob? FirstPart() => IsInPlace || From.Length > 0 || Inputs is [{ Tables.Length: 1 }]
        ? null
        : this with { Inputs = [Inputs[^1] with { Tables = [Inputs[^1].Tables[0]] }], Completed = null };
}
