using System.Reflection;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Dotnet;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Replication.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Adds Replication clusters to an app host.</summary>
public static class ReplicationBuilderExtensions
{
    private const int NodeCount = 3;
    private const string Loopback = "127.0.0.1";

    /// <summary>Adds a cluster of three local processes, and founds it. They listen on loopback, without TLS.</summary>
    /// <remarks>In publish mode there are no nodes. The connection string is then the parameter
    /// <c>NAME-endpoints</c>, for the addresses of a cluster that you deploy yourself.</remarks>
    /// <param name="builder">The app host.</param>
    /// <param name="name">The name of the resource, the cluster and its connection string.</param>
    /// <param name="configureNode">Changes each node, which it gets with its id from 1.</param>
    /// <returns>The cluster. Its data is deleted when the app host stops.</returns>
    /// <exception cref="DistributedApplicationException">The package's copy of the tool is missing.</exception>
    public static IResourceBuilder<ReplicationClusterResource> AddReplicationCluster(
        this IDistributedApplicationBuilder builder, [ResourceName] string name,
        Action<IResourceBuilder<ExecutableResource>, int>? configureNode = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ReplicationClusterResource cluster = new(name);
        if (builder.ExecutionContext.IsPublishMode)
        {
            cluster.PublishedEndpoints = builder.AddParameter($"{name}-endpoints")
                .WithDescription($"The addresses of the Replication cluster '{name}', separated by commas.").Resource;
            return builder.AddResource(cluster);
        }

        string tool = FindTool(builder);
        return builder.AddResource(cluster).WithNodes(configureNode, node => builder
            .AddExecutable(node, "dotnet", builder.AppHostDirectory, tool, "run", "--wait-for-bootstrap", "true")
            .WithEndpoint("http", endpoint => Direct(endpoint, "http"))
            .WithUrlForEndpoint("http", url => url.DisplayText = ClusterMonitor.DashboardText)
            .WithOtlpExporter()
            .WithEnvironment(context =>
            {
                context.EnvironmentVariables["Replication__Http"] = ((IResourceWithEndpoints)context.Resource)
                    .GetEndpoint("http").Property(EndpointProperty.HostAndPort);
                foreach (var (key, groups) in new[] { ("Stores", cluster.Stores), ("Logs", cluster.Logs) })
                {
                    if (groups.Count > 0)
                    {
                        context.EnvironmentVariables[$"Replication__{key}"] = string.Join(',', groups);
                    }
                }
            }));
    }

    /// <summary>Adds three instances of a project as one cluster, and founds it. Each has the endpoint <c>http</c>.
    /// </summary>
    /// <param name="builder">The app host.</param>
    /// <param name="name">The name of the resource, the cluster and its connection string.</param>
    /// <param name="path">A project that passes its section <c>Replication</c> to <c>AddReplicationNode</c>, absolute
    /// or relative to the app host's project. Its launch profiles are not used, because the instances cannot share
    /// their ports.</param>
    /// <param name="configureNode">Changes each instance, which it gets with its id from 1.</param>
    /// <returns>The cluster. Its data is deleted when the app host stops.</returns>
    /// <exception cref="DistributedApplicationException">The app host is in publish mode.</exception>
    public static IResourceBuilder<ReplicatedProjectResource> AddReplicatedProject(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, string path,
        Action<IResourceBuilder<DotnetProjectResource>, int>? configureNode = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        if (builder.ExecutionContext.IsPublishMode)
        {
            throw new DistributedApplicationException(
                $"The replicated project '{name}' cannot be published: each instance needs its own disk, address and "
                + "certificate. Add it only if ExecutionContext.IsRunMode is true, and deploy it separately.");
        }

        return builder.AddResource(new ReplicatedProjectResource(name)).WithNodes(configureNode, node => builder
            .AddDotnetProject(node, path, options => options.ExcludeLaunchProfile = true)
            .WithEndpoint("http", endpoint => endpoint.UriScheme = "http")
            .WithEnvironment("DOTNET_ENVIRONMENT", builder.Environment.EnvironmentName));
    }

    /// <summary>Declares a key-value store. A cluster that declares none has the store <c>kv</c>.</summary>
    /// <param name="builder">The cluster.</param>
    /// <param name="name">The name of the store.</param>
    /// <returns>The cluster.</returns>
    /// <exception cref="ArgumentException">The name is invalid, or already declared.</exception>
    public static IResourceBuilder<ReplicationClusterResource> WithKeyValueStore(
        this IResourceBuilder<ReplicationClusterResource> builder, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        RequireNewGroup(builder.Resource, name);
        builder.Resource.Stores.Add(name);
        return builder;
    }

    /// <summary>Declares a replicated log.</summary>
    /// <param name="builder">The cluster.</param>
    /// <param name="name">The name of the log.</param>
    /// <returns>The cluster.</returns>
    /// <exception cref="ArgumentException">The name is invalid, or already declared.</exception>
    public static IResourceBuilder<ReplicationClusterResource> WithReplicatedLog(
        this IResourceBuilder<ReplicationClusterResource> builder, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        RequireNewGroup(builder.Resource, name);
        builder.Resource.Logs.Add(name);
        return builder;
    }

    /// <summary>Keeps the cluster's data between runs of the app host.</summary>
    /// <typeparam name="T">The kind of cluster.</typeparam>
    /// <param name="builder">The cluster.</param>
    /// <param name="path">A directory, absolute or relative to the app host's project. Each node gets a subdirectory
    /// with its resource's name, so several clusters can share it.</param>
    /// <returns>The cluster.</returns>
    public static IResourceBuilder<T> WithDataDirectory<T>(this IResourceBuilder<T> builder, string path)
        where T : ReplicationResource
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        builder.Resource.DataDirectory = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    private static IResourceBuilder<T> WithNodes<T, TNode>(
        this IResourceBuilder<T> builder, Action<IResourceBuilder<TNode>, int>? configure,
        Func<string, IResourceBuilder<TNode>> add)
        where T : ReplicationResource
        where TNode : IResourceWithEndpoints, IResourceWithEnvironment
    {
        T cluster = builder.Resource;
        ClusterMonitor monitor = new(cluster);
        IResourceBuilder<TNode>[] nodes = [.. Enumerable.Range(1, NodeCount).Select(id => add($"{cluster.Name}-{id}"))];
        cluster.Nodes = [.. nodes.Select(IResourceWithEndpoints (node) => node.Resource)];
        foreach ((int index, IResourceBuilder<TNode> node) in nodes.Index())
        {
            // With the scheme "http", a project's own web server would take this port.
            node.WithEndpoint(NodeSettings.Endpoint, endpoint => Direct(endpoint, "tcp"))
                .WithUrlForEndpoint(NodeSettings.Endpoint, url => url.DisplayLocation = UrlDisplayLocation.DetailsOnly)
                .WithEnvironment(context =>
                    NodeSettings.Write(context.EnvironmentVariables, cluster, index + 1, monitor.DataDirectory))
                .WithParentRelationship(cluster)
                .WithCheck(new NodeHealthCheck(node.Resource));
            configure?.Invoke(node, index + 1);
        }

        builder.ApplicationBuilder.Services.AddSingleton<IHostedService>(_ => new ClusterCleanup(monitor));
        return builder
            .WithInitialState(
                new() { ResourceType = "Replication", State = KnownResourceStates.Starting, Properties = [] })
            .WithIconName("DatabaseMultiple")
            .WithCheck(monitor)
            .OnInitializeResource((_, start, _) =>
            {
                // A hosted service would start too late: the orchestrator's own start waits for the cluster.
                monitor.Start(start);
                return Task.CompletedTask;
            });
    }

    private static IResourceBuilder<T> WithCheck<T>(this IResourceBuilder<T> builder, IHealthCheck check)
        where T : IResource
    {
        string key = $"{builder.Resource.Name}_check";
        builder.ApplicationBuilder.Services.AddHealthChecks().AddCheck(key, check, timeout: NodeHealthCheck.Timeout);
        return builder.WithHealthCheck(key);
    }

    // Aspire's proxy accepts connections for a stopped node, so clients would notice its loss only by a timeout.
    private static void Direct(EndpointAnnotation endpoint, string scheme) =>
        (endpoint.UriScheme, endpoint.TargetHost, endpoint.IsProxied) = (scheme, Loopback, false);

    private static string FindTool(IDistributedApplicationBuilder builder)
    {
        string? path = builder.AppHostAssembly?.GetCustomAttributes<AssemblyMetadataAttribute>()
            .LastOrDefault(metadata => metadata.Key == "ReplicationToolPath")?.Value;
        return File.Exists(path)
            ? path
            : throw new DistributedApplicationException(
                $"The replication tool was not found{(path is null ? "" : $" at '{path}'")}. Reference the package "
                + "Replication.Aspire.Hosting from the app host, with its build assets, and rebuild on this machine.");
    }

    private static void RequireNewGroup(ReplicationClusterResource cluster, string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (name.Contains(',', StringComparison.Ordinal) || name != name.Trim())
        {
            throw new ArgumentException(
                $"The name '{name}' must have no comma, and no space at either end.", nameof(name));
        }

        if (cluster.Stores.Contains(name) || cluster.Logs.Contains(name))
        {
            throw new ArgumentException($"The cluster '{cluster.Name}' already declares '{name}'.", nameof(name));
        }
    }
}
