using System.Collections.Frozen;
using System.Reflection;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Replication.Groups.Resources;

namespace Replication.Grpc.Dashboard;

/// <summary>Serves the page, its files and its state. All URLs are relative, so it works under any prefix.</summary>
internal static class DashboardEndpoints
{
    private const string Folder = "dashboard/";
    private const string Page = "index.html";

    private const string SecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        + "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        + "require-trusted-types-for 'script'; trusted-types 'none'";

    private static readonly FrozenDictionary<string, byte[]> Files = LoadFiles();

    /// <summary>Maps the dashboard.</summary>
    /// <param name="routes">The application.</param>
    /// <param name="prefix">The path of the page.</param>
    /// <param name="feed">Gets the feed, which is null while the server has not started. It applies the policy.</param>
    /// <param name="refusal">Gets why a request may see nothing of the dashboard; null if it may.</param>
    public static RouteGroupBuilder Map(
        IEndpointRouteBuilder routes, string prefix, Func<DashboardFeed?> feed, Func<HttpContext, string?> refusal)
    {
        RouteGroupBuilder group = routes.MapGroup(prefix);
        group.MapGet("/", Guard(ServePageAsync));
        group.MapGet(Folder + "state", Guard(http => ServeStateAsync(http, feed())));
        foreach (string name in Files.Keys.Where(name => name != Page))
        {
            group.MapGet(Folder + name, Guard(http => ServeFileAsync(http, name)));
        }

        return group;

        RequestDelegate Guard(RequestDelegate serve) =>
            http => refusal(http) is { } reason ? RefuseAsync(http, reason) : serve(http);
    }

    /// <summary>Responds with 403 and a reason in plain text.</summary>
    public static Task RefuseAsync(HttpContext http, string reason)
    {
        SetHeaders(http.Response);
        http.Response.StatusCode = StatusCodes.Status403Forbidden;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync($"{reason}\n", http.RequestAborted);
    }

    private static Task ServePageAsync(HttpContext http)
    {
        string path = (http.Request.PathBase + http.Request.Path).ToUriComponent();
        if (path is "" or [.., '/'])
        {
            return ServeFileAsync(http, Page);
        }

        // A relative location stays correct behind a proxy that strips a prefix.
        http.Response.Redirect($".{path[path.LastIndexOf('/')..]}/");
        return Task.CompletedTask;
    }

    private static Task ServeFileAsync(HttpContext http, string name)
    {
        SetHeaders(http.Response);
        http.Response.ContentLength = Files[name].Length;
        http.Response.ContentType = Path.GetExtension(name) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            _ => "text/javascript; charset=utf-8",
        };
        return http.Response.Body.WriteAsync(Files[name], http.RequestAborted).AsTask();
    }

    private static async Task ServeStateAsync(HttpContext http, DashboardFeed? feed)
    {
        SetHeaders(http.Response);
        (int status, string error) = (StatusCodes.Status503ServiceUnavailable,
            "The server is starting, stopping, or waiting for 'replication bootstrap'.");
        try
        {
            if (feed is not null)
            {
                await feed.ServeAsync(
                    http, state => http.Response.WriteAsJsonAsync(state, DashboardJson.Web.DashboardState))
                    .ConfigureAwait(false);
                return;
            }
        }
        catch (RequestMemoryException)
        {
            error = "Too many dashboard requests are waiting. Retry later.";
        }
        catch (AccessDeniedException e)
        {
            (status, error) = (StatusCodes.Status403Forbidden, e.Message);
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unauthenticated)
        {
            http.Response.Headers.WWWAuthenticate = "Bearer";
            (status, error) = (StatusCodes.Status401Unauthorized, e.Status.Detail);
        }
        catch (RpcException e)
        {
            error = e.Status.Detail;
        }
        catch (OperationCanceledException) when (!http.Response.HasStarted)
        {
            // The viewer has left, or the server is stopping.
        }

        http.Response.StatusCode = status;
        await http.Response.WriteAsJsonAsync(new(error), DashboardJson.Web.DashboardError).ConfigureAwait(false);
    }

    private static void SetHeaders(HttpResponse response)
    {
        response.Headers.ContentSecurityPolicy = SecurityPolicy;
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers.CacheControl = "no-store";
        response.Headers["Referrer-Policy"] = "no-referrer";
    }

    private static FrozenDictionary<string, byte[]> LoadFiles()
    {
        Assembly assembly = typeof(DashboardEndpoints).Assembly;
        return assembly.GetManifestResourceNames().Where(name => name.StartsWith(Folder, StringComparison.Ordinal))
            .ToFrozenDictionary(name => name[Folder.Length..], name =>
            {
                using Stream stream = assembly.GetManifestResourceStream(name)!;
                byte[] bytes = new byte[stream.Length];
                stream.ReadExactly(bytes);
                return bytes;
            });
    }
}
