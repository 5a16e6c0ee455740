using Replication.Cluster.Levels;
using Replication.Cluster.Record;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Runtime;

/// <summary>Combines a host's startup definition with what its directory records.</summary>
internal static class DeclaredGroups
{
    /// <summary>Lists the groups that a host has at its start, in order of name.</summary>
    public static GroupRecord[] RecordsOf(ReplicaHostDefinition definition, HostCatalog catalog)
    {
        Dictionary<GroupId, GroupRecord> records = catalog.Groups.ToDictionary(record => record.Id);
        HashSet<string> defined = new(StringComparer.Ordinal);
        foreach ((string name, GroupKind kind) in List(definition))
        {
            HostedGroups.CheckName(name, nameof(definition));
            if (Find(new(GroupId.FromName(name), name, kind), definition, catalog) is not { } record)
            {
                continue;
            }

            if (catalog.Claim(record.Id, name) is var owner && (owner != name || !defined.Add(name)))
            {
                throw new ArgumentException(
                    $"The groups '{owner}' and '{name}' have the same identity {record.Id}; rename one.",
                    nameof(definition));
            }

            if (record.Kind != kind)
            {
                throw GroupKindsFile.Read(definition.Directory.View).ContainsKey(record.Id)
                    ? GroupKindCheck.Refusal(name, kind, [record.Kind!.Value])
                    : new ArgumentException(
                        $"The group '{name}' is defined as {kind}, but was created as {record.Kind}.",
                        nameof(definition));
            }

            records[record.Id] = record;
        }

        return [.. records.Values.OrderBy(record => record.Name, StringComparer.Ordinal)];
    }

    public static IEnumerable<(string Name, GroupKind Kind)> List(ReplicaHostDefinition definition) =>
        definition.KeyValueStores.Select(name => (name, GroupKind.KeyValueStore))
            .Concat(definition.ReplicatedLogs.Select(name => (name, GroupKind.ReplicatedLog)))
            .Concat(definition.StateMachines.Keys.Select(name => (name, GroupKind.StateMachine)));

    /// <summary>Gives the declared groups a record, so that they outlive their declaration.</summary>
    /// <remarks>The kinds come first. They tell a later start that these are not per-node groups.</remarks>
    public static void Save(HostedGroups groups, HostCatalog catalog)
    {
        groups.Kinds.Record();
        HostedGroup[] unsaved =
        [
            .. groups.All.Where(group => catalog.Find(group.Name) is null
                && (groups.Level.Promised != ClusterLevel.None || groups.Kinds.IsCertain(group))),
        ];
        DiskWork.Run(unsaved.Length, at => catalog.Write(unsaved[at].Record));
    }

    // Null if this node is to have no replica for now.
    private static GroupRecord? Find(GroupRecord declared, ReplicaHostDefinition definition, HostCatalog catalog)
    {
        CatalogState saved = catalog.Saved.Catalog;
        GroupRecord? record = catalog.Find(declared.Name) ?? UnlessRenamed(catalog.Find(declared.Id))
            ?? UnlessRenamed(
                Declarations.RecordOf(declared, catalog.Vote.Level, saved, definition.Directory.Incarnation));
        if (record is null or { IsRemoved: true } && saved.Find(declared.Name) is not { Replicas: > 0 })
        {
            definition.LoggerFactory.CreateLogger("Replication").RemovedGroupDefined(declared.Name);
        }

        return record is { HasReplica: true } ? record : null;

        // The kept copy of a declared store still has the id of that name.
        GroupRecord? UnlessRenamed(GroupRecord? found) =>
            found is not null && (catalog.NameOf(found.Id) ?? found.Name) == declared.Name ? found : null;
    }
}
