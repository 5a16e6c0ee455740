namespace Replication.Grpc.Doctor;

/// <summary>What an examination covers.</summary>
internal sealed record DoctorOptions
{
    /// <summary>Gets the pause between the two surveys.</summary>
    public TimeSpan Sample { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets how far ahead a quota is forecast.</summary>
    public TimeSpan Horizon { get; init; } = TimeSpan.FromHours(6);

    /// <summary>Gets the timeout of each call.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets the only group to check; null for all. Nodes are checked either way.</summary>
    public string? Group { get; init; }

    public bool ComparesData { get; init; } = true;
}
