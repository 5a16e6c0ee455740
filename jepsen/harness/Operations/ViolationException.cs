namespace Harness.Operations;

/// <summary>A check has failed, which ends the run.</summary>
internal sealed class ViolationException(string check, string message) : Exception(message)
{
    public string Check { get; } = check;
}
