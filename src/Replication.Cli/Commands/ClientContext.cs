using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Etcd.Serving;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>The shared options and the connection of a command that calls a running cluster.</summary>
internal sealed class ClientContext
{
    public static readonly string[] SettingNames =
    [
        "Endpoints", "Authority", "Certificate", "CertificateKey", "CertificatePasswordFile", "CertificatePassword",
        "ClusterId", "AllowPlaintextBeyondLoopback", "TokenFile", "Token",
    ];

    private static readonly Option<string> StoreOption = CommandLine.Option(
        "--store", "NAME", "the store (default: kv for keys, queues and links, otherwise all)",
        text => text.Length > 0 ? text : throw new FormatException("a name is expected"));

    private static readonly Option<TimeSpan?> TimeoutOption = CommandLine.Option<TimeSpan?>(
        "--timeout", "DURATION", "timeout for each call (10s)",
        text => Quantities.Duration(text) is { TotalMilliseconds: >= 10 and <= 600_000 } value
            ? value
            : throw new FormatException("a duration from 10ms to 10min is expected"));

    private IReadOnlyList<string>? _groups;
    private (string Name, int? Count) _partitions;

    private ClientContext(ParseResult parsed)
    {
        Arguments = parsed;
        Settings = SettingSources.ReadForClient(parsed);
        Client = Tls.Create(() => new ReplicationClient(OptionsOf(Settings, Timeout)));
    }

    public ParseResult Arguments { get; }

    public NodeSettings Settings { get; }

    public ReplicationClient Client { get; }

    public bool IsJson => Arguments.GetValue(CommandLine.Json);

    public string? StoreName => Arguments.GetValue(StoreOption);

    public TimeSpan Timeout => Arguments.GetValue(TimeoutOption) ?? TimeSpan.FromSeconds(10);

    public SessionTokens Session => Arguments.GetValue(StoreOptions.Session) ?? SessionTokens.None;

    /// <summary>Gets or sets the exit code of a command that ends without an error message.</summary>
    public ExitCode ExitCode { get; set; }

    /// <summary>Gets or sets whether <c>--after</c> was given, so that a lost position has its own exit code.</summary>
    public bool IsResuming { get; set; }

    /// <summary>Adds the shared options and the action to a command.</summary>
    public static Command Define(Command command, Func<ClientContext, Task> action, bool hasStore = true)
    {
        if (hasStore)
        {
            command.Add(StoreOption);
        }

        command.Add(TimeoutOption);
        return command.WithSettings(SettingNames).WithConfig().Runs(async parsed =>
        {
            // The connections end with the process. Disposing the client would cancel their reads, and the stack
            // trace of that cancellation would be a large part of a native command's time.
            ClientContext context = new(parsed);
            try
            {
                await action(context);
                return context.ExitCode;
            }
            catch (FormatException e)
            {
                throw new NodeException(ExitCode.BadSetting, e.Message, e);
            }
            catch (ReplicationException e) when (e is KeyValueStoreException or WriteFailedException)
            {
                throw new NodeException(context.CodeOf(e), e.Message, e);
            }
            catch (ReplicationException e) when (e is not GroupNotFoundException)
            {
                throw Failure(context.Settings, e);
            }
            catch (GroupNotFoundException e) when (e.IsUnknownToCluster && context._groups is { } groups)
            {
                string remedy = hasStore ? "Choose one with --store." : "'run' and 'dev' host logs with --logs NAME.";
                string problem = e.Message;
                if (groups.Contains(e.Group))
                {
                    problem = $"'{PartitionName.StoreOf(e.Group)}' is a group of another kind.";
                    remedy = "'replication store list' shows which are stores and which are logs.";
                }

                string names = string.Join(", ", groups.Select(PartitionName.StoreOf).Distinct());
                throw new NodeException(ExitCode.BadSetting, $"{problem} The groups are: {names}. {remedy}", e);
            }
        });
    }

    public static NodeException Failure(NodeSettings settings, ReplicationException error) => new(
        error is GroupNotFoundException ? ExitCode.BadSetting : ExitCode.NotDone,
        error.Message + (settings.Change.Endpoints.Count > 0 || error is AccessDeniedException or CatalogException
            or ClusterException or GroupNotFoundException
            ? ""
            : " The default endpoints are those of 'replication dev': start it, or give --endpoints."),
        error);

    /// <summary>Tells whether the failure of a first call may mean that no node responded.</summary>
    public static bool IsConnectionFailure(ReplicationException error) =>
        error is not (AccessDeniedException or QuorumUnavailableException { IsNodeStarting: true });

    public static IEnumerable<Uri> EndpointsOf(NodeSettings settings) => settings.Change.Endpoints.Count > 0
        ? settings.Change.Endpoints
        : DevCluster.Addresses(DevCluster.DefaultPort, DevCluster.DefaultNodes, settings.DefaultScheme);

    public static ReplicationClientOptions OptionsOf(NodeSettings settings, TimeSpan timeout)
    {
        ReplicationClientOptions options = new()
        {
            CallTimeout = timeout,
            Token = settings.Token.Text,
            TokenFile = settings.Token.File,
            CertificateFiles = Tls.FilesOf(settings, isClient: true),
            ClusterId = settings.Host.ClusterId == Guid.Empty ? null : settings.Host.ClusterId,
            AllowPlaintextBeyondLoopback = settings.Network.AllowPlaintextBeyondLoopback,
        };
        foreach (Uri endpoint in EndpointsOf(settings))
        {
            options.Endpoints.Add(endpoint);
        }

        return options;
    }

    /// <summary>Connects first, because a rejected write does not say why no node could be reached.</summary>
    public async Task<RemoteKeyValueStore> OpenStoreAsync()
    {
        await GetGroupsAsync();
        return Client.KeyValueStore(StoreName ?? "kv");
    }

    /// <summary>Connects, and gets the number of partitions; null for any other name. It makes no further call for a
    /// group that the node has.</summary>
    public async Task<int?> CountPartitionsAsync(string name)
    {
        if (_partitions.Name != name)
        {
            bool isGroup = (_groups ?? await GetGroupsAsync()).Contains(name);
            _partitions = (name, isGroup ? null : await Client.GetPartitionCountAsync(name, default));
        }

        return _partitions.Count;
    }

    public async Task<IReadOnlyList<string>> GetGroupsAsync()
    {
        try
        {
            return _groups = await Client.WaitAsync("Connecting", Client.GetGroupsAsync());
        }
        catch (ReplicationException e) when (IsConnectionFailure(e))
        {
            throw new ReplicationException(
                $"Cannot reach {string.Join(", ", EndpointsOf(Settings))}. {WithTlsHint(e.Message)}", e);
        }
    }

    /// <summary>Adds a hint to the error of a failed connection if missing TLS may be the cause.</summary>
    public string WithTlsHint(string error)
    {
        if (EndpointsOf(Settings).All(address => address.Scheme == Uri.UriSchemeHttp))
        {
            return error.Contains(EtcdRoutes.WrongPort, StringComparison.Ordinal)
                ? error
                : $"{error.TrimEnd('.')}. If the nodes use TLS, add --authority.";
        }

        // With TLS 1.3, a node that misses the certificate only closes the connection.
        return Settings.Certificates.CertificatePath is null
            ? $"{error.TrimEnd('.')}. If the nodes require a client certificate, add --certificate."
            : error;
    }

    public void Print(string text, JsonObject json) => Console.WriteLine(IsJson ? json.ToJsonLine() : text);

    /// <summary>Tells that a write fell back, which plain output would not show.</summary>
    public void ReportDurability(WriteDurability requested, WriteDurability reached)
    {
        if (!IsJson && requested.Fallback == reached)
        {
            Console.Error.WriteLine($"Reached only the durability '{reached}'.");
        }
    }

    /// <summary>Tells of a fallback, which plain output would not show.</summary>
    public void ReportLevel(ReadConsistency requested, ReadLevel served)
    {
        if (!IsJson && requested.Fallback is not null && requested.Level != served)
        {
            Console.Error.WriteLine($"Served at the level '{ResultJson.NameOf(served)}'.");
        }
    }

    private ExitCode CodeOf(ReplicationException error) => error switch
    {
        WriteFailedException { Outcome: WriteOutcome.Indeterminate } => ExitCode.Indeterminate,
        KeyValueStoreException { Error: StoreError.Compacted } => ExitCode.Compacted,
        KeyValueStoreException { Error: StoreError.LeaseNotFound } => ExitCode.KeyNotFound,
        KeyValueStoreException { Error: StoreError.LinkNotFound } => ExitCode.BadSetting,
        KeyValueStoreException { Error: StoreError.SessionLost or StoreError.TokenForeign } when IsResuming =>
            ExitCode.Lost,
        _ => ExitCode.NotDone,
    };
}
