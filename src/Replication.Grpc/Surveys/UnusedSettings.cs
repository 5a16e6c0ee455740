using Replication.Geo;
using Replication.Grpc.Api.V1;
using Replication.Hosting;

namespace Replication.Grpc.Surveys;

/// <summary>Finds the settings that name no group. They are no error, because the group may come later.</summary>
internal static class UnusedSettings
{
    public static IEnumerable<UnusedSetting> Of(ReplicaHost host)
    {
        ReplicaHostOptions options = host.Definition.Options;

        // A standby has no copy of an excluded group.
        string[] excluded = host.StandbyAgent.LocalStatus?.Role == GeoRole.Primary ? options.Standby.ExcludedNames : [];
        return
        [
            .. Unused(nameof(options.GroupCommitRules), options.GroupCommitRules.Keys),
            .. Unused(nameof(options.StoreOverrides), options.StoreOverrides.Keys, GroupKind.KeyValueStore),
            .. Unused("Standby:Exclude", excluded),
        ];

        IEnumerable<UnusedSetting> Unused(string option, IEnumerable<string> names, GroupKind? kind = null) =>
            from name in names.Order(StringComparer.Ordinal)
            where !Exists(host, name, kind)
            select new UnusedSetting { Option = option, Name = name };
    }

    // Options apply to a partitioned store as a whole, so the name of one partition does not count.
    private static bool Exists(ReplicaHost host, string name, GroupKind? kind) =>
        (host.FindGroup(name)?.Record ?? host.Dormant.Find(name)?.Record
            ?? host.Placement.View.Catalog.Find(name)?.Group) is { } group
        && group.OptionsName == name && (kind is null || group.Kind is null || group.Kind == kind);
}
