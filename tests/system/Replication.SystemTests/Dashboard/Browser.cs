using System.Collections.Concurrent;
using Microsoft.Playwright;

namespace Replication.SystemTests.Dashboard;

/// <summary>One headless Chromium from the PATH, for all tests of a class.</summary>
public sealed class Browser : IAsyncLifetime
{
    private const float PatienceMs = 90_000;

    private IPlaywright _driver = null!;
    private IBrowser _chromium = null!;

    public async ValueTask InitializeAsync()
    {
        string program = Environment.GetEnvironmentVariable("PATH")!.Split(Path.PathSeparator)
            .Select(folder => Path.Combine(folder, "chromium")).FirstOrDefault(File.Exists)
            ?? throw new FileNotFoundException("There is no 'chromium' on the PATH. Install that package.");
        Assertions.SetDefaultExpectTimeout(PatienceMs);
        _driver = await Playwright.CreateAsync();
        _chromium = await _driver.Chromium.LaunchAsync(new()
        {
            ExecutablePath = program,
            Args =
            [
                "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
                "--no-first-run",
            ],
        });
    }

    public async ValueTask DisposeAsync()
    {
        await _chromium.DisposeAsync();
        _driver.Dispose();
    }

    /// <summary>Opens a page. Script errors, violations of the content security policy and requests to other origins
    /// are added to <paramref name="problems"/>.</summary>
    public async Task<IPage> OpenAsync(string origin, ConcurrentQueue<string> problems)
    {
        IPage page = await _chromium.NewPageAsync(new() { ReducedMotion = ReducedMotion.Reduce });
        page.SetDefaultTimeout(PatienceMs);
        page.PageError += (_, error) => problems.Enqueue(error);
        page.Console += (_, message) =>
        {
            // The tests stop servers and send bad tokens.
            if (message.Type == "error"
                && !message.Text.StartsWith("Failed to load resource", StringComparison.Ordinal))
            {
                problems.Enqueue(message.Text);
            }
        };
        await page.RouteAsync(url => !url.StartsWith(origin + "/", StringComparison.Ordinal), route =>
        {
            problems.Enqueue($"A request left the origin: {route.Request.Url}");
            return route.AbortAsync();
        });
        await page.GotoAsync(origin);
        return page;
    }
}
