namespace Replication.Grpc.Remote;

/// <summary>Finds the descriptor of a gRPC path. Under a policy, a path without one is denied.</summary>
internal static class RemoteMethods
{
    private static readonly Dictionary<string, RemoteMethod> ByPath = Index(
    [
        .. KeyValueMethods.All, .. StoreMethods.All, .. IndexMethods.All, .. LogMethods.All, .. StateMachineMethods.All,
        .. MembershipMethods.All, .. ClusterMethods.All, .. LinkMethods.All, .. StandbyMethods.All,
    ]);

    public static RemoteMethod? Find(string path) => ByPath.TryGetValue(path, out RemoteMethod? found) ? found : null;

    public static string? RoutedGroupOf(string path, object? request) => Find(path)?.RoutedGroupOf(request);

    private static Dictionary<string, RemoteMethod> Index(RemoteMethod[] methods)
    {
        Dictionary<string, RemoteMethod> paths = methods.ToDictionary(method => method.Path, StringComparer.Ordinal);
        foreach (RemoteMethod method in methods.Where(method => method.StampedName is not null))
        {
            paths.Add($"/{RemoteMethod.Package}.{method.StampedName}", method);
        }

        return paths;
    }
}
