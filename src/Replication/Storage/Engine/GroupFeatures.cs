using System.Diagnostics.CodeAnalysis;
using Replication.Cluster.Levels;

namespace Replication.Storage.Engine;

/// <summary>What a store or log has, by the format in its replicated state.</summary>
internal static class GroupFeatures
{
    /// <summary>Tells whether a state has a feature. One without a head is in format 1.</summary>
    public static bool Has([NotNullWhen(true)] this IEngineMetadata? head, Feature feature) =>
        head is not null && FormatLevels.HasFeature(head.Format, feature);
}
