using Replication.Catalog;
using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Hosting;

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
                throw GroupKindsFile.Read(definition.Directory.Files).ContainsKey(record.Id)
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

    /// <summary>Gives each group that has no record one, so that it outlives its declaration.</summary>
    public static void Save(IEnumerable<HostedGroup> groups, HostCatalog catalog)
    {
        HostedGroup[] unsaved = [.. groups.Where(group => catalog.Find(group.Name) is null)];
        DiskWork.Run(unsaved.Length, at => catalog.Write(unsaved[at].Record));
    }

    // Null if this node is to have no replica for now.
    private static GroupRecord? Find(GroupRecord declared, ReplicaHostDefinition definition, HostCatalog catalog)
    {
        CatalogState saved = catalog.Saved.Catalog;
        GroupRecord? record = catalog.Find(declared.Name) ?? catalog.Find(declared.Id)
            ?? Declarations.RecordOf(declared, catalog.Vote.Level, saved, definition.Directory.Incarnation);
        if (record is null or { IsRemoved: true } && saved.Find(declared.Name) is not { Replicas: > 0 })
        {
            definition.LoggerFactory.CreateLogger("Replication").RemovedGroupDefined(declared.Name);
        }

        return record is { HasReplica: true } ? record : null;
    }
}
