using System.Diagnostics;
using Replication.Grpc.Doctor;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>Runs the doctor until a cluster has settled.</summary>
internal static class Checkup
{
    public static readonly DoctorOptions Quick =
        new() { Sample = TimeSpan.FromMilliseconds(200), Timeout = Wait.Patience };

    // A busy machine can really cause these for a while. Any other unexpected finding is a false alarm.
    private static readonly FindingKind[] Passing =
    [
        FindingKind.NoLeader, FindingKind.UnreachableNode, FindingKind.NoFaultTolerance, FindingKind.SlowDisk,
        FindingKind.LaggingReplica, FindingKind.LaggingLink, FindingKind.MemoryQuota, FindingKind.DiskQuota,
        FindingKind.BrokenConnection,
    ];

    public static Task<Diagnosis> ExamineAsync(this ReplicationClient client, DoctorOptions? options = null) =>
        new Examination(client.CreateSurvey(), options ?? Quick, TimeProvider.System).RunAsync();

    /// <summary>Waits for a diagnosis with exactly these kinds of findings that also meets a condition.</summary>
    public static async Task<Diagnosis> ExpectAsync(
        this ReplicationClient client, FindingKind[] kinds, Func<Diagnosis, bool>? condition = null,
        DoctorOptions? options = null)
    {
        long start = Stopwatch.GetTimestamp();
        while (true)
        {
            Diagnosis diagnosis = await client.ExamineAsync(options);
            HashSet<FindingKind> found = [.. diagnosis.Findings.Select(finding => finding.Kind)];
            if (found.SetEquals(kinds) && condition?.Invoke(diagnosis) != false)
            {
                return diagnosis;
            }

            Assert.True(
                found.IsSubsetOf([.. kinds, .. Passing]) && Stopwatch.GetElapsedTime(start) < Wait.Patience,
                string.Join('\n', [
                    $"Expected [{string.Join(", ", kinds)}].",
                    .. diagnosis.Findings.Select(finding => $"{finding.Severity} {finding.Kind}: {finding.Evidence}"),
                    .. diagnosis.Skipped.Select(check => $"{Amounts.Nodes(check.Nodes)}: {check.Reason}")]));
        }
    }

    public static Task<Diagnosis> ExpectHealthyAsync(this ReplicationClient client, DoctorOptions? options = null) =>
        client.ExpectAsync([], diagnosis => diagnosis.IsComplete, options);

    public static Finding Only(this Diagnosis diagnosis, FindingKind kind) =>
        Assert.Single(diagnosis.Findings, finding => finding.Kind == kind);

    /// <summary>Tells whether there are findings of a kind, and all have a severity and name exactly some nodes.
    /// </summary>
    public static bool Has(this Diagnosis diagnosis, FindingKind kind, Severity severity, params int[] nodes) =>
        diagnosis.Findings.Where(finding => finding.Kind == kind).ToList() is { Count: > 0 } all
        && all.TrueForAll(finding => finding.Severity == severity && finding.Nodes.SequenceEqual(nodes));
}
