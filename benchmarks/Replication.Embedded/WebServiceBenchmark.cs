using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using KvProcesses.Processes;
using Replication.Grpc;

namespace Replication.Embedded;

/// <summary>Loads three instances of samples/WebService over HTTP. They run with .NET's default settings.</summary>
internal static class WebServiceBenchmark
{
    private const int Clients = 256, Orders = 10_000;
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(1);
    private static readonly Order Tea = new(new string('t', 232), 1);

    public static async Task RunAsync(string service, TimeSpan duration)
    {
        using TemporaryDirectory directory = new("replication-web");
        int[] peerPorts = [.. FreePorts.Take(3)];
        Uri[] sites = [.. FreePorts.Take(3).Select(port => new Uri($"http://127.0.0.1:{port}"))];
        using HttpClient http = new(new SocketsHttpHandler { UseCookies = false, UseProxy = false });
        List<Process> nodes = [];
        try
        {
            for (int i = 0; i < sites.Length; i++)
            {
                nodes.Add(Start(service, directory.Path, i + 1, sites[i], peerPorts));
            }

            await WaitForAsync(http, sites, "/health/live");
            await BootstrapAsync(peerPorts[0]);
            await WaitForAsync(http, sites, "/health/ready");
            Call<Uri, HttpStatusCode> put = CallOf((site, n) => http.PutAsJsonAsync(OrderAt(site, n), Tea));
            Call<Uri, HttpStatusCode> get = CallOf((site, n) => http.GetAsync(OrderAt(site, n)));
            Call<Uri, HttpStatusCode> live = CallOf((site, _) => http.GetAsync(new Uri(site, "/health/live")));

            Console.WriteLine("| Request | Clients | Requests/s | p50 | p99 | Succeeded |");
            Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: |");
            await ShowAsync("PUT, warm-up", sites, Clients, 6 * duration, put, callsMin: 3 * Orders);
            await ShowAsync("PUT", sites, Clients, duration, put);
            await ShowAsync("PUT", sites, 1, duration, put);
            await ShowAsync("GET, warm-up", sites, Clients, 2 * duration, get);
            await ShowAsync("GET", sites, Clients, duration, get);
            await ShowAsync("Liveness check, warm-up", sites, Clients, duration, live);
            await ShowAsync("Liveness check, without the store", sites, Clients, duration, live);
        }
        finally
        {
            foreach (Process node in nodes)
            {
                node.Kill();
                await node.WaitForExitAsync();
                node.Dispose();
            }
        }
    }

    private static Process Start(string service, string directory, int node, Uri site, int[] peerPorts)
    {
        ProcessStartInfo start = KvNodeProgram.Prepare(
            [
                $"--urls={site}", $"--contentRoot={directory}", "--Logging:LogLevel:Default=Warning",
                "--Replication:ClusterName=benchmark", $"--Replication:NodeId={node}",
                $"--Replication:DataDirectory=data{node}",
                .. peerPorts.Select((port, i) => $"--Replication:Members:{i + 1}=127.0.0.1:{port}"),
            ],
            assembly: Path.Combine(service, "WebService.dll"));

        // This program sets the variable for itself.
        start.Environment.Remove("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS");
        start.RedirectStandardError = false;
        Process process = Process.Start(start)!;
        process.OutputDataReceived += (_, line) => Console.Error.WriteLine(line.Data);
        process.BeginOutputReadLine();
        return process;
    }

    private static async Task BootstrapAsync(int port)
    {
        using ReplicationClient client =
            new(new ReplicationClientOptions { Endpoints = { new Uri($"http://127.0.0.1:{port}") } });
        await client.BootstrapAsync();
    }

    private static async Task WaitForAsync(HttpClient http, Uri[] sites, string path)
    {
        long start = Stopwatch.GetTimestamp();
        foreach (Uri check in sites.Select(site => new Uri(site, path)))
        {
            while (true)
            {
                try
                {
                    await http.GetStringAsync(check);
                    break;
                }
                catch (HttpRequestException) when (Stopwatch.GetElapsedTime(start) < StartTimeout)
                {
                    await Task.Delay(100);
                }
            }
        }
    }

    private static Uri OrderAt(Uri site, int number) => new(site, $"/orders/{number % Orders}");

    private static Call<Uri, HttpStatusCode> CallOf(Func<Uri, int, Task<HttpResponseMessage>> send) => new(
        async (site, number) =>
        {
            using HttpResponseMessage response = await send(site, number);
            return response.StatusCode;
        },
        status => status == HttpStatusCode.OK);

    private static async Task ShowAsync(
        string name, Uri[] sites, int clients, TimeSpan duration, Call<Uri, HttpStatusCode> call, int callsMin = 0)
    {
        LoadResult result = await Loads.RunAsync(sites, clients, duration, callsMin, call);
        Console.WriteLine($"| {name} | {clients} | {result.PerSecond:N0} | {result.P50.TotalMilliseconds:N1} ms "
            + $"| {result.P99.TotalMilliseconds:N1} ms | {100 * result.AsAsked:N2}% |");
    }

    private sealed record Order(string Item, int Quantity);
}
