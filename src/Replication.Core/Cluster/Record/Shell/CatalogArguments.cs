using Replication.Hosting;

namespace Replication.Cluster.Record.Shell;

/// <summary>Validates the arguments of calls on the catalog. The caller and the node both do.</summary>
internal static class CatalogArguments
{
    /// <summary>Checks the arguments of a creation.</summary>
    /// <exception cref="ArgumentException">One is invalid.</exception>
    public static void Check(string name, GroupKind kind)
    {
        CheckLength(name);
        if (!char.IsLetterOrDigit(name[0]) || !name.All(c => char.IsLetterOrDigit(c) || c is '.' or '_' or '-' or '/'))
        {
            throw new ArgumentException(
                $"The name '{string.Concat(name.Select(c => char.IsControl(c) || char.IsSurrogate(c) ? '?' : c))}' is "
                    + "invalid. Start with a letter or digit, and use only letters, digits, '.', '_', '-' and '/'.",
                nameof(name));
        }

        if (kind is not (GroupKind.KeyValueStore or GroupKind.ReplicatedLog))
        {
            throw new ArgumentException(
                $"The catalog holds stores and logs, but the kind is {kind}. Create a state machine on each node with "
                    + "CreateGroupAsync.",
                nameof(kind));
        }
    }

    /// <exception cref="ArgumentException">No group can have this name.</exception>
    public static void CheckLength(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > 128)
        {
            throw new ArgumentException($"The name has {name.Length} characters; it must have 1 to 128.", nameof(name));
        }
    }

    /// <exception cref="ArgumentException">An argument is invalid.</exception>
    public static void CheckReplicas(string name, int? replicas)
    {
        CheckLength(name);
        if (replicas is < 1 or > StoreLayout.MaxReplicas)
        {
            throw new ArgumentException(
                $"The replica count is {replicas}; it must be 1 to {StoreLayout.MaxReplicas}.", nameof(replicas));
        }
    }

    /// <summary>Refuses to open a store as a log, or a log as a store. Null stands for any kind.</summary>
    public static void RequireKind(string name, GroupKind? wanted, GroupKind? actual)
    {
        if (wanted is not null && actual is not null && wanted != actual)
        {
            string kind = actual == GroupKind.ReplicatedLog ? "log" : "key-value store";
            throw new GroupNotFoundException(name, $"'{name}' is a {kind}. Open it as one, or choose another name.");
        }
    }
}
