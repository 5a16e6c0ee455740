using Harness.Operations;

namespace Harness.Disasters.Checks;

/// <summary>Checks that the standby waits for an operator only if the run has let its lag near the limit.</summary>
internal sealed class TakeoverCheck
{
    /// <summary>The default limit on the lag.</summary>
    public static readonly TimeSpan MaxLag = TimeSpan.FromMinutes(1);

    // The standby allows for slow clocks, and a healthy copy lags a little.
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(15);

    /// <summary>Gets or sets a time until which nothing kept the standby from copying.</summary>
    public DateTimeOffset CopyingUntil { get; set; }

    /// <summary>Gets the number of failovers that needed the operator.</summary>
    public int Waits { get; private set; }

    /// <param name="since">When the standby first said that it waits, which is after the end of the lease.</param>
    /// <param name="status">What it says.</param>
    public void NoteWait(DateTimeOffset since, string status)
    {
        TimeSpan lag = since - CopyingUntil;
        if (lag < MaxLag - Margin)
        {
            throw new ViolationException(
                "standby",
                $"The standby waits for an operator, although it could copy until {lag.TotalSeconds:f0} s before. "
                + $"It is {status}");
        }

        Waits++;
    }
}
