using Microsoft.Extensions.Configuration;
using OpenTelemetry.Exporter;

namespace Replication.Cli.Telemetry;

/// <summary>Where the standard <c>OTEL_*</c> variables send metrics or traces.</summary>
/// <remarks>The exporter reads the variables of a single signal only when it exports all signals, and it replaces an
/// invalid endpoint with its default without a word. So they are resolved and checked here.</remarks>
internal sealed record OtlpSignal(Uri Endpoint, OtlpExportProtocol Protocol, IConfiguration Configuration)
{
    private const string Prefix = "OTEL_EXPORTER_OTLP_";

    private static readonly string[] Overrides =
        ["HEADERS", "TIMEOUT", "COMPRESSION", "CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"];

    /// <summary>Reads the variables of <c>METRICS</c> or <c>TRACES</c>. Returns null if that export is off.</summary>
    /// <exception cref="NodeException">A variable is invalid.</exception>
    public static OtlpSignal? Read(string signal, Func<string, string?> environment)
    {
        if (Find("ENDPOINT") is not (var name, { } text) || Variable($"OTEL_{signal}_EXPORTER") is "none")
        {
            return null;
        }

        // The value is not repeated, because an address can hold a password.
        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? endpoint) || endpoint.Scheme is not ("http" or "https"))
        {
            throw new NodeException(
                ExitCode.BadSetting, $"{name} must be an http or https address, such as http://collector:4317.");
        }

        OtlpExportProtocol protocol = Find("PROTOCOL") switch
        {
            (_, null or "grpc") => OtlpExportProtocol.Grpc,
            (_, "http/protobuf") => OtlpExportProtocol.HttpProtobuf,
            var (variable, other) => throw new NodeException(
                ExitCode.BadSetting, $"{variable} is '{other}'. Use grpc or http/protobuf."),
        };
        if (protocol == OtlpExportProtocol.HttpProtobuf && name == Prefix + "ENDPOINT")
        {
            string path = $"{endpoint.AbsolutePath.TrimEnd('/')}/v1/{signal.ToLowerInvariant()}";
            endpoint = new UriBuilder(endpoint) { Path = path }.Uri;
        }

        return new(endpoint, protocol, new ConfigurationBuilder().AddEnvironmentVariables()
            .AddInMemoryCollection(Overrides.Select(key => KeyValuePair.Create(Prefix + key, Find(key).Value)))
            .Build());

        string? Variable(string variable) => environment(variable)?.Trim() is { Length: > 0 } value ? value : null;

        (string Name, string? Value) Find(string key) => Variable($"{Prefix}{signal}_{key}") is { } own
            ? ($"{Prefix}{signal}_{key}", own)
            : (Prefix + key, Variable(Prefix + key));
    }

    public void Configure(OtlpExporterOptions options) => (options.Endpoint, options.Protocol) = (Endpoint, Protocol);
}
