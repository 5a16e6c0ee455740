using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;

namespace Replication.Grpc.Security;

/// <summary>Reports the files that would stop a server's next start. A running server keeps their last valid content,
/// so nothing else fails until then. It reads only the results of the periodic reloads. Thread-safe.</summary>
internal sealed class StartupFiles : IDisposable
{
    private readonly (string Kind, Func<string?> Problem)[] _files;
    private readonly Meter _meter;

    public StartupFiles(MeterOptions meter, CertificateSource certificates, AccessGate? gate, Func<string?> keyProblem)
    {
        _files =
        [
            ("encryption-key", keyProblem),
            ("certificate", () => certificates.Problem),
            ("policy", () => gate?.Access.FileProblem),
            ("token-keys", () => gate?.KeyFileProblem),
            ("etcd-passwords", () => PasswordProblems.Values.FirstOrDefault(problem => problem is not null)),
        ];
        _meter = new(meter);
        _meter.CreateObservableGauge(
            MetricNames.StartupFileUnusable,
            () => _files.Select(file => new Measurement<long>(
                file.Problem() is null ? 0 : 1, KeyValuePair.Create(MetricNames.FileKind, (object?)file.Kind))),
            description: "1 while a file would stop the next start.");
    }

    /// <summary>Gets why the password file cannot be used, by etcd server.</summary>
    public ConcurrentDictionary<object, string?> PasswordProblems { get; } = new();

    public IEnumerable<StartupFileReport> Unusable =>
        from file in _files
        let problem = file.Problem()
        where problem is not null
        select new StartupFileReport { Kind = file.Kind, Problem = problem };

    public void Dispose() => _meter.Dispose();
}
