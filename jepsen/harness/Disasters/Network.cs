using Harness.Operations;
using Harness.Proxies;
using Harness.Regions;

namespace Harness.Disasters;

/// <summary>The lines between the three sites. Customers and the operator are inside each site.</summary>
internal sealed class Network(Shell shell) : IAsyncDisposable
{
    public const string East = "east";
    public const string West = "west";
    public const string North = "north";

    private static readonly string[] Sites = [East, West, North];
    private readonly Wan _wan = new(Sites);

    /// <summary>Gives both regions their routes, and returns that to the arbiter.</summary>
    public string Connect(DataRegion east, DataRegion west, Site arbiter, string scheme)
    {
        _wan.SetRoundTrip(TimeSpan.FromMilliseconds(30));
        foreach ((DataRegion from, DataRegion to) in new[] { (east, west), (west, east) })
        {
            to.Routes = string.Join(',', to.Ports.Select(
                port => TextOf(_wan.Route(from.Name, to.Name, new($"{scheme}://127.0.0.1:{port}")))));
        }

        return TextOf(_wan.Route(
            caller => SocketOwner.Find(caller, [east, west], region => region.Processes())?.Name,
            North,
            new(arbiter.Endpoints)));

        static string TextOf(Uri route) => route.GetLeftPart(UriPartial.Authority);
    }

    /// <summary>Cuts the line between the regions. Both still reach the arbiter.</summary>
    public void CutLine()
    {
        shell.Comment("The line between east and west is cut.");
        _wan.Cut((from, to) => from != North && to != North);
    }

    public void Isolate(string site)
    {
        shell.Comment($"All lines of {site} are cut.");
        _wan.Isolate(site);
    }

    public void Slow(string site, TimeSpan delay)
    {
        shell.Comment($"The lines of {site} take {delay.TotalMilliseconds} ms more in each direction.");
        _wan.Slow(site, delay);
    }

    /// <summary>Ends all faults.</summary>
    /// <param name="resets">Whether connections break. Otherwise what a cut has held arrives late.</param>
    public void Heal(bool resets)
    {
        shell.Comment($"All lines work again{(resets ? ", with new connections" : "")}.");
        if (resets)
        {
            _wan.Reset();
        }

        _wan.Heal();
        Array.ForEach(Sites, site => _wan.Slow(site, TimeSpan.Zero));
    }

    public ValueTask DisposeAsync() => _wan.DisposeAsync();
}
