using System.Globalization;
using Docker.DotNet.Models;
using DotNet.Testcontainers.Builders;
using DotNet.Testcontainers.Containers;
using DotNet.Testcontainers.Images;
using DotNet.Testcontainers.Networks;
using Harness.Drivers;
using KvProcesses.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.SystemTests.Native;
using YamlDotNet.RepresentationModel;

namespace Replication.SystemTests.Kubernetes;

/// <summary>Runs the sample's pod templates as containers on an isolated network, with their arguments, environment,
/// security context and volumes. Like a pod, each container gets an IP address that none had before.</summary>
internal sealed class PodRunner : IAsyncDisposable
{
    private const string Namespace = "test";
    private const string BaseImage = "replication-jepsen-base:latest";
    private static readonly YamlNode StatefulSet = Manifests.Find("StatefulSet", "replication");
    private static readonly YamlNode Job = Manifests.Find("Job", "replication-bootstrap");

    private readonly string _name = $"replication-pods-{Environment.ProcessId}";
    private readonly string _subnet = $"10.{180 + (Environment.ProcessId / 250 % 60)}.{Environment.ProcessId % 250}";
    private readonly TemporaryDirectory _directory = new("replication-pods");
    private readonly List<Pod> _pods = [];
    private INetwork? _network;

    public IReadOnlyList<Pod> Pods => _pods;

    public static string AddressOf(int ordinal) => $"https://{HostOf(ordinal)}:7001";

    public async Task SetUpAsync()
    {
        await RunAsync(Path.Combine(Tool.RepositoryRoot, "jepsen/docker/prepare"));
        (await DockerEngine.ConnectAsync()).Dispose();
        string tool = ToolProgram.Native ?? await NativeBuild.PublishAsync("src/Replication.Cli", "replication");
        await BuildImageAsync(Path.GetDirectoryName(tool)!);
        await RunAsync(tool, "certs", "--nodes", "9", "--output", PathOf("replication-tls"));

        // The default mode of a Secret's files.
        await RunAsync("chmod", "-R", "a+rX", PathOf("replication-tls"));
        _network = new NetworkBuilder().WithName(_name).WithLogger(NullLogger.Instance)
            .WithCreateParameterModifier(parameters =>
            {
                parameters.Internal = true;
                parameters.IPAM = new IPAM { Config = [new IPAMConfig { Subnet = $"{_subnet}.0/24" }] };
            })
            .Build();
        await _network.CreateAsync();
    }

    /// <summary>Gets the directory that stands for a pod's persistent volume.</summary>
    public string VolumeOf(int ordinal) => PathOf($"data-replication-{ordinal}");

    public Task<Pod> StartNodeAsync(int ordinal) =>
        StartAsync(StatefulSet, $"replication-{ordinal}", HostOf(ordinal), []);

    /// <summary>Starts the bootstrap Job's pod, or with arguments a client like it.</summary>
    public Task<Pod> StartJobAsync(params string[] arguments) =>
        StartAsync(Job, $"replication-bootstrap-{_pods.Count}", null, arguments);

    public async ValueTask DisposeAsync()
    {
        foreach (Pod pod in _pods)
        {
            await pod.DisposeAsync();
        }

        if (_network is not null)
        {
            await _network.DisposeAsync();
        }

        await Tool.RunAsync("docker", ["rmi", _name]);
        _directory.Dispose();
    }

    private static string HostOf(int ordinal) =>
        $"replication-{ordinal}.{StatefulSet.Text("spec.serviceName")}.{Namespace}.svc";

    private static async Task RunAsync(string program, params string[] arguments) =>
        (await Tool.RunAsync(program, arguments, minutes: 10)).AssertSuccess();

    private static Dictionary<string, string> EnvironmentOf(YamlNode container, string podName)
    {
        Dictionary<string, string> variables = container.Items("envFrom")
            .Select(source => Manifests.Find("ConfigMap", source.Text("configMapRef.name")!))
            .SelectMany(map => ((YamlMappingNode)map["data"]).Children)
            .ToDictionary(pair => (string)pair.Key!, pair => (string)pair.Value!);
        foreach (YamlNode variable in container.Items("env"))
        {
            variables[variable.Text("name")!] = variable.Text("valueFrom.fieldRef.fieldPath") switch
            {
                "metadata.name" => podName,
                "metadata.namespace" => Namespace,
                _ => variable.Text("value") ?? throw new NotSupportedException($"Unsupported variable: {variable}"),
            };
        }

        return variables;
    }

    private static void Restrict(HostConfig host, YamlNode container)
    {
        host.ReadonlyRootfs = container.Text("securityContext.readOnlyRootFilesystem") == "true";
        host.CapDrop = [.. container.Items("securityContext.capabilities.drop").Select(name => (string)name!)];
        host.SecurityOpt =
            container.Text("securityContext.allowPrivilegeEscalation") == "false" ? ["no-new-privileges"] : [];
        string memory = container.Text("resources.limits.memory")!;
        host.Memory = long.Parse(memory[..^2], CultureInfo.InvariantCulture) << (memory[^2] == 'G' ? 30 : 20);
    }

    private async Task BuildImageAsync(string toolDirectory)
    {
        string context = PathOf("context");
        Directory.CreateDirectory(Path.Combine(context, "samples"));
        await RunAsync("cp", "-r", Manifests.Folder, Path.Combine(context, "samples"));
        await RunAsync("cp", "-r", toolDirectory, Path.Combine(context, "app"));
        File.Delete(Path.Combine(context, "app", "replication.dbg"));
        await RunAsync(
            "docker", "build", "--quiet", "--network=none", "--target=prebuilt", $"--tag={_name}",
            $"--file={context}/samples/Kubernetes/Dockerfile",
            $"--build-arg=BASE_IMAGE={BaseImage}", $"--build-arg=SDK_IMAGE={BaseImage}",
            context);
    }

    private async Task<Pod> StartAsync(YamlNode workload, string podName, string? host, string[] arguments)
    {
        YamlNode spec = workload.At("spec.template.spec")!;
        YamlNode template = spec.Items("containers").Single();
        string address = $"{_subnet}.{_pods.Count + 2}";
        string[] mounts = await MountAsync(spec, template, podName);
        IContainer container = new ContainerBuilder(_name)
            .WithImagePullPolicy(PullPolicy.Never)
            .WithLogger(NullLogger.Instance)
            .WithNetwork(_network)
            .WithEnvironment(EnvironmentOf(template, podName))
            .WithCommand(arguments.Length > 0 ? arguments : [.. template.Items("args").Select(each => (string)each!)])
            .WithCreateParameterModifier(parameters =>
            {
                parameters.User = $"{spec.Text("securityContext.runAsUser")}:{spec.Text("securityContext.runAsGroup")}";
                parameters.NetworkingConfig!.EndpointsConfig[_name] = new EndpointSettings
                {
                    IPAMConfig = new() { IPv4Address = address },
                    Aliases = host is null ? [] : [host],
                };
                HostConfig config = parameters.HostConfig!;
                (config.NetworkMode, config.Binds) = (_name, mounts);

                // Docker resolves running containers. A query for any other name ends at the container's loopback.
                (config.DNS, config.DNSSearch) = (["127.0.0.1"], ["."]);
                Restrict(config, template);
            })
            .Build();
        _pods.Add(new Pod(podName, container, template, address));
        await container.StartAsync();
        return _pods[^1];
    }

    private async Task<string[]> MountAsync(YamlNode spec, YamlNode container, string podName)
    {
        List<string> binds = [];
        foreach (YamlNode mount in container.Items("volumeMounts"))
        {
            string name = mount.Text("name")!;
            YamlNode? volume = spec.Items("volumes").SingleOrDefault(each => each.Text("name") == name);
            string path = PathOf(volume is null ? $"{name}-{podName}"
                : volume.Text("secret.secretName") ?? $"{name}-{_pods.Count}");
            if (!Directory.Exists(path))
            {
                // A claim is writable through fsGroup, and an emptyDir by everyone.
                await RunAsync("install", "--directory", $"--mode={(volume is null ? "2775" : "777")}",
                    $"--group={spec.Text("securityContext.fsGroup") ?? "0"}", path);
            }
            else if (volume is null && spec.Text("securityContext.fsGroupChangePolicy") != "OnRootMismatch")
            {
                // The kubelet does this before it starts a pod.
                await RunAsync("chgrp", "-R", spec.Text("securityContext.fsGroup")!, path);
                await RunAsync("chmod", "-R", "ug+rwX", path);
            }

            binds.Add($"{path}:{mount.Text("mountPath")}{(mount.Text("readOnly") == "true" ? ":ro" : "")}");
        }

        return [.. binds];
    }

    private string PathOf(string name) => Path.Combine(_directory.Path, name);
}
