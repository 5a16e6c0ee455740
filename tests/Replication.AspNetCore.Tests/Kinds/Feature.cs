namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>A row of the manual's table.</summary>
/// <param name="Name">Its first cell.</param>
/// <param name="Add">Registers the feature in a service.</param>
/// <param name="UseAsync">Uses it, and returns the text of the cell. The first service is at the site. The second has
/// the same features, and is a client of the other cluster, or of the site if it has no other.</param>
internal sealed record Feature(string Name, Action<Service> Add, Func<Service, Service, Task<string>> UseAsync)
{
    public const string Works = "Yes";
    public const string Reads = "Reads";
    public const string CallRefused = "Call refused";
    public const string OnPrimary = "On the primary";

    /// <summary>Gets whether the column names the kind of a log, and not that of a store.</summary>
    public bool IsAboutLog { get; init; }

    /// <summary>Gets whether one instance does its work for all.</summary>
    public bool IsHosted { get; init; }

    /// <summary>Checks the refusal of something that is not registered, and so is unknown at the start.</summary>
    public static async Task<string> RefusedCallAsync(Func<Task> call, string reason)
    {
        Assert.Contains(reason, (await Record.ExceptionAsync(call))?.Message);
        return CallRefused;
    }

    /// <summary>Writes at the site, or in the other cluster if the site refuses. Returns who wrote.</summary>
    public static async Task<Service> WriteAsync(Service here, Service other, Func<Service, Task> write)
    {
        try
        {
            await write(here);
            Assert.False(here.Site.IsCopy);
            return here;
        }
        catch (Exception error) when (here.Site.IsCopy && error is NotPrimaryException or ArgumentException)
        {
            await write(other);
            return other;
        }
    }

    /// <summary>Writes, and waits until the site shows it.</summary>
    public static async Task<string> WriteAndReadAsync(
        Service here, Service other, Func<Service, Task> write, Func<Task<bool>> isShown)
    {
        if (await WriteAsync(here, other, write) == here)
        {
            Assert.True(await isShown());
            return Works;
        }

        await UntilAsync(isShown);
        return Reads;
    }
}
