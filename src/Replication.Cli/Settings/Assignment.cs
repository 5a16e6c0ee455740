namespace Replication.Cli.Settings;

/// <summary>A value for a setting, and the flag, variable or key that gave it.</summary>
internal sealed record Assignment(Setting Setting, string Value, string Source);
