using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Runtime;

/// <summary>Refuses a definition that changes the kind of a group. Another kind would skip the group's commands as
/// malformed, and the next checkpoint would discard them.</summary>
internal sealed class GroupKindCheck
{
    private readonly IFileSystem _files;
    private readonly Dictionary<GroupId, RecordedKind> _kinds;
    private bool _hasChanged;

    /// <summary>Checks the groups before any of them is opened.</summary>
    /// <param name="definition">The host's definition.</param>
    /// <param name="groups">The defined groups that are not in the catalog, which has its own record.</param>
    /// <exception cref="DataDirectoryException">A group has another kind.</exception>
    public GroupKindCheck(ReplicaHostDefinition definition, IEnumerable<GroupRecord> groups)
    {
        _files = definition.Directory.View;
        _kinds = GroupKindsFile.Read(_files);
        HashSet<string> existing = [.. _files.List(DirectoryLayout.Groups)];
        GroupKindEvidence? evidence = null;
        foreach (GroupRecord group in groups)
        {
            GroupKind wanted = group.Kind!.Value;
            RecordedKind recorded = _kinds.GetValueOrDefault(group.Id);
            if (recorded.Kind == wanted)
            {
                continue;
            }

            SortedSet<GroupKind> found = recorded.IsCertain ? [recorded.Kind]
                : !existing.Contains(group.Id.ToString()) ? [wanted]
                : (evidence ??= new GroupKindEvidence(definition)).KindsOf(group.Id);
            if (found.Count > 0 && !found.Contains(wanted))
            {
                throw Refusal(group.Name, wanted, found);
            }

            _kinds[group.Id] = new RecordedKind(wanted, IsCertain: found.Count == 1);
            _hasChanged = true;
        }
    }

    public static DataDirectoryException Refusal(string name, GroupKind wanted, IEnumerable<GroupKind> found) => new(
        $"Group '{name}' is defined as {wanted}, but the data directory holds it as {string.Join(" or ", found)}. A "
        + "group cannot change its kind. Restore its definition, and use another name for the new group. No data was "
        + "changed.");

    /// <summary>Tells whether a group's contents have ruled out the other kinds.</summary>
    public bool IsCertain(HostedGroup group) => _kinds.GetValueOrDefault(group.Id).IsCertain;

    /// <summary>Tells whether a startup definition of this node has brought a group, now or earlier.</summary>
    public bool WasDefined(GroupId group) => _kinds.ContainsKey(group);

    /// <summary>Records the kinds. Called once the groups have opened, so a refused definition binds nothing.</summary>
    public void Record()
    {
        if (_hasChanged)
        {
            GroupKindsFile.Write(_files, _kinds);
            _hasChanged = false;
        }
    }
}
