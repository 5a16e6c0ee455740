using System.Collections.ObjectModel;

namespace Replication;

/// <summary>The empty result list of a failed write. It carries the cause, so that successful results need no field
/// for one.</summary>
internal sealed class NoResults<T>(string? detail) : ReadOnlyCollection<T>([])
{
    public string? Detail => detail;
}
