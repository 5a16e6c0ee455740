using System.CommandLine;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Replication.Cli.Output;
using Replication.Grpc.Settings;
using Replication.Parsing;
using Replication.Primitives;
using Replication.Storage.Files;

namespace Replication.Cli.Commands;

/// <summary>Writes a development CA and its certificates. It never overwrites a file.</summary>
internal static class CertsCommand
{
    private static readonly Option<string> Folder =
        CommandLine.Option("--output", "PATH", "directory for the files (certs)", SettingText.Path);

    private static readonly Option<string> Issuer = CommandLine.Option(
        "--ca", "PATH", "the --output of an earlier run, whose CA signs (default: a new CA)", SettingText.Path);

    private static readonly Option<int?> Nodes = CommandLine.Number("--nodes", "number of node certificates (3)", 100);
    private static readonly Option<int?> Days = CommandLine.Number("--days", "days of validity (365)", 3650);

    private static readonly Option<Guid?> Cluster = CommandLine.Option<Guid?>(
        "--cluster-id", "UUID", "the cluster's id or ClusterName (default: a new id)",
        text => ClusterText.IdOf(ClusterText.NameOrId(text)));

    private static readonly Option<string[]> Hosts = CommandLine.Option<string[]>(
        "--hosts", "NAMES", "host names or IP addresses of the nodes besides loopback, comma-separated",
        text => [.. SettingText.Names(text).Select(host => Uri.CheckHostName(host) != UriHostNameType.Unknown
            ? host
            : throw new FormatException($"'{host}' is not a host name or an IP address; omit scheme and port"))]);

    private static readonly Option<string[]> Clients = CommandLine.Option(
        "--clients", "NAMES", "names of client certificates, comma-separated (client)", ParseNames);

    private static readonly Option<string[]> Gateways = CommandLine.Option(
        "--gateways", "NAMES", "names of gateway certificates, which are also valid for servers", ParseNames);

    private static readonly Option<string> Region =
        CommandLine.Option("--region", "NAME", "the region that all the certificates attest", ParseName);

    public static Command Create() =>
        new Command("certs", "Create a development CA with node and client certificates.")
        {
            Folder, Nodes, Cluster, Hosts, Days, Issuer, Clients, Gateways, Region,
        }.Runs(parsed => Task.FromResult(Execute(parsed)));

    private static ExitCode Execute(ParseResult parsed)
    {
        string path = Path.GetFullPath(parsed.GetValue(Folder) ?? "certs");
        Guid cluster = parsed.GetValue(Cluster) ?? Guid.NewGuid();
        using X509Certificate2? issuer = parsed.GetValue(Issuer) is { } folder ? LoadIssuer(folder) : null;
        string[] clients = parsed.GetValue(Clients) is [_, ..] named ? named : ["client"];
        Dictionary<string, string> files = DevCertificates.Create(
            cluster, parsed.GetValue(Nodes) ?? 3, parsed.GetValue(Hosts) ?? [], parsed.GetValue(Days) ?? 365, issuer,
            new(clients, parsed.GetValue(Gateways) ?? [], parsed.GetValue(Region)));
        files["cluster-id"] = $"{cluster}";
        try
        {
            Write(path, files);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadCertificate, $"--output {path} cannot be written: {e.Message}", e);
        }

        if (parsed.GetValue(CommandLine.Json))
        {
            ReportLine.Write(new() { ["cluster"] = cluster, ["path"] = path, ["files"] = files.Keys.ToJsonArray() });
            return ExitCode.Stopped;
        }

        Console.WriteLine($"Created development certificates in {path} for --cluster-id {cluster}");
        Terminal.WriteTable(["For", "Options, besides --authority ca.pem"],
        [
            ["node N", "--certificate nodeN.pem --certificate-key nodeN.key --require-client-certificate true"],
            ["clients", $"--certificate {clients[0]}.pem --certificate-key {clients[0]}.key"],
            ["operators", "--certificate operator.pem --certificate-key operator.key"],
        ]);
        return ExitCode.Stopped;
    }

    private static string[] ParseNames(string text) => [.. SettingText.Names(text).Select(ParseName)];

    // The name becomes a file name, and part of a subject or a DNS name.
    private static string ParseName(string name) => name.Length <= 63 && name.Split('.').All(label =>
        label is [not '-', ..] and [.., not '-'] && label.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'))
        ? name
        : throw new FormatException("a name of up to 63 ASCII letters and digits is expected, with - _ . between");

    private static X509Certificate2 LoadIssuer(string folder)
    {
        try
        {
            var ca = X509Certificate2.CreateFromPem(
                BoundedInput.ReadText(Path.Combine(folder, "ca.pem")),
                BoundedInput.ReadText(Path.Combine(folder, "ca.key")));
            return ca.NotAfter > TimeProvider.System.GetUtcNow()
                ? ca
                : throw new CryptographicException("The CA has expired.");
        }
        catch (Exception e) when (
            e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new NodeException(
                ExitCode.BadCertificate, $"--ca {folder} must hold a valid ca.pem and its ca.key: {e.Message}", e);
        }
    }

    private static void Write(string folder, Dictionary<string, string> files)
    {
        if (OperatingSystem.IsWindows()
            && files.Keys.FirstOrDefault(name => !FilePath.IsValidOnWindows(name)) is { } reserved)
        {
            throw new IOException($"Windows reserves the name {reserved}. Nothing was changed; choose another name.");
        }

        if (files.Keys.FirstOrDefault(name => Path.Exists(Path.Combine(folder, name))) is { } existing)
        {
            throw new IOException($"{existing} already exists. Nothing was changed; choose another directory.");
        }

        Directory.CreateDirectory(folder);
        foreach ((string name, string content) in files)
        {
            FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write };
            if (!OperatingSystem.IsWindows() && Path.GetExtension(name) == ".key")
            {
                options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
            }

            using StreamWriter writer = new(Path.Combine(folder, name), options);
            writer.WriteLine(content);
        }
    }
}
