using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Replication.SystemTests.Backup;

internal enum S3Fault
{
    None,
    LoseReply,
    Conflict,
    BreakOff,
    Archived,
}

/// <summary>S3 with the bucket "bucket", STS and SSO, on one loopback port.</summary>
internal sealed class MockAws : IAsyncDisposable
{
    private const string UploadId = "x-amz-meta-upload-id";

    private readonly ConcurrentDictionary<string, (byte[] Content, string Upload)> _objects = new();
    private readonly WebApplication _server;

    private MockAws()
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _server = builder.Build();
        _server.Run(ServeAsync);
    }

    public string Url => _server.Urls.Single();

    /// <summary>Gets the faults of the next requests for objects.</summary>
    public ConcurrentQueue<S3Fault> Faults { get; } = new();

    /// <summary>Gets or sets what runs between storing an object and losing the reply.</summary>
    public Action? Stored { get; set; }

    /// <summary>Gets the authorization of the last listing. A key's id names the call that issued it.</summary>
    public string Authorization { get; private set; } = "";

    public bool HasConditionalWrites { get; set; } = true;

    public static async Task<MockAws> StartAsync()
    {
        MockAws aws = new();
        await aws._server.StartAsync();
        return aws;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private static Task FailAsync(HttpContext call, int status, string code)
    {
        call.Response.StatusCode = status;
        return call.Response.WriteAsync($"<Error><Code>{code}</Code></Error>");
    }

    private async Task ServeAsync(HttpContext call)
    {
        DateTimeOffset end = DateTimeOffset.UtcNow.AddHours(1);
        switch (call.Request.Path.Value?.Trim('/'))
        {
            case "" when call.Request.HasFormContentType:
                string action = $"{(await call.Request.ReadFormAsync())["Action"]}";
                await call.Response.WriteAsync($"""
                    <{action}Response><{action}Result><Credentials>
                    <AccessKeyId>{action}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
                    <SessionToken>t</SessionToken><Expiration>{end:s}Z</Expiration></Credentials>
                    <AssumedRoleUser><Arn>arn:aws:sts::111122223333:assumed-role/r/s</Arn></AssumedRoleUser>
                    </{action}Result></{action}Response>
                    """);
                break;
            case "token":
                await call.Response.WriteAsync("""{"accessToken":"fresh","refreshToken":"r","expiresIn":3600}""");
                break;
            case "federation/credentials" when call.Request.Headers["x-amz-sso_bearer_token"] == "fresh":
                await call.Response.WriteAsync($$"""
                    { "roleCredentials": { "accessKeyId": "GetRoleCredentials", "secretAccessKey": "s",
                      "sessionToken": "t", "expiration": {{end.ToUnixTimeMilliseconds()}} } }
                    """);
                break;
            case "bucket" when call.Request.Query.ContainsKey("versions"):
                // As under a policy that grants only list, get, put and delete.
                await FailAsync(call, 403, "AccessDenied");
                break;
            case "bucket":
                Authorization = $"{call.Request.Headers.Authorization}";

                // A body that arrives after its headers makes the SDK block the thread that received them.
                await call.Response.Body.FlushAsync();
                await Task.Delay(10);
                await ListAsync(call);
                break;
            case { } key when call.Request.Method == "DELETE":
                _objects.TryRemove(key, out _);
                call.Response.StatusCode = 204;
                break;
            case { } key when key.StartsWith("bucket/", StringComparison.Ordinal):
                Faults.TryDequeue(out S3Fault fault);
                await (call.Request.Method == "PUT" ? PutAsync(call, key, fault) : GetAsync(call, key, fault));
                break;
            default:
                await FailAsync(call, 403, "AccessDenied");
                break;
        }
    }

    private Task ListAsync(HttpContext call)
    {
        const int PageSize = 4;
        IQueryCollection query = call.Request.Query;
        string[] keys = [.. _objects.Keys.Select(key => key["bucket/".Length..]).Order(StringComparer.Ordinal)
            .Where(key => key.StartsWith($"{query["prefix"]}", StringComparison.Ordinal)
                && string.CompareOrdinal(key, query["continuation-token"]) > 0).Take(PageSize)];
        return call.Response.WriteAsync($"""
            <ListBucketResult><IsTruncated>{(keys.Length == PageSize ? "true" : "false")}</IsTruncated>
            <NextContinuationToken>{keys.LastOrDefault()}</NextContinuationToken>
            {string.Concat(keys.Select(key => $"<Contents><Key>{key}</Key></Contents>"))}</ListBucketResult>
            """);
    }

    private async Task PutAsync(HttpContext call, string key, S3Fault fault)
    {
        using MemoryStream body = new();
        await call.Request.Body.CopyToAsync(body);
        bool isConditional = call.Request.Headers.IfNoneMatch.Count > 0;
        if (call.Request.Headers.ContentMD5.Count == 0)
        {
            // As under Object Lock.
            await FailAsync(call, 400, "InvalidRequest");
        }
        else if (isConditional && !HasConditionalWrites)
        {
            await FailAsync(call, 501, "NotImplemented");
        }
        else if (!isConditional)
        {
            _objects[key] = (body.ToArray(), $"{call.Request.Headers[UploadId]}");
        }
        else if (fault == S3Fault.Conflict)
        {
            await FailAsync(call, 409, "ConditionalRequestConflict");
        }
        else if (!_objects.TryAdd(key, (body.ToArray(), $"{call.Request.Headers[UploadId]}")))
        {
            await FailAsync(call, 412, "PreconditionFailed");
        }
        else if (fault == S3Fault.LoseReply)
        {
            Stored?.Invoke();
            call.Abort();
        }
    }

    private async Task GetAsync(HttpContext call, string key, S3Fault fault)
    {
        if (!_objects.TryGetValue(key, out var found))
        {
            await FailAsync(call, 404, "NoSuchKey");
            return;
        }

        if (fault == S3Fault.Archived)
        {
            await FailAsync(call, 403, "InvalidObjectState");
            return;
        }

        // Kestrel closes the connection after a response that is shorter than announced.
        call.Response.Headers[UploadId] = found.Upload;
        call.Response.ContentLength = found.Content.Length;
        await call.Response.Body.WriteAsync(found.Content.AsMemory(fault == S3Fault.BreakOff ? 1 : 0));
    }
}
