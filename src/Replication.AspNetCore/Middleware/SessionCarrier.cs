using System.Buffers.Text;
using Microsoft.AspNetCore.Http;

namespace Replication.Middleware;

/// <summary>Reads session tokens from requests and writes them to responses.</summary>
internal sealed class SessionCarrier
{
    private readonly ReplicationSessionOptions _options;
    private readonly SessionTokenSigner? _signer;
    private readonly string? _header;
    private readonly string _writeCookie;

    // With one cookie, a slow read could replace the token of a later write with its own older one.
    private readonly string _readCookie;

    public SessionCarrier(ReplicationSessionOptions options)
    {
        (_options, _writeCookie, _readCookie) = (options, $"{options.Cookie.Name}", $"{options.Cookie.Name}-read");
        _header = string.IsNullOrEmpty(options.HeaderName) ? null : options.HeaderName;
        Require(_header is not null || options.UseCookie, "Set HeaderName or UseCookie.");
        foreach (string name in new[] { _header ?? "", _writeCookie })
        {
            Require(
                name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.'),
                $"The name '{name}' may contain only letters, digits, '-', '_' and '.'.");
        }

        Require(
            options.SigningKeys.All(key => Base64.IsValid(key, out int bytes) && bytes >= 32),
            "Each of SigningKeys must be at least 32 bytes in base64. Create one with 'openssl rand -base64 32'.");
        _signer = options.SigningKeys.Count == 0 ? null : new(options.SigningKeys.Select(Convert.FromBase64String));

        static void Require(bool condition, string message)
        {
            if (!condition)
            {
                throw new InvalidOperationException($"{nameof(ReplicationSessionOptions)} is invalid. {message}");
            }
        }
    }

    public bool IsSigned => _signer is not null;

    /// <summary>Merges the tokens of a request.</summary>
    /// <exception cref="FormatException">One is malformed or has no valid signature.</exception>
    public SessionToken Read(HttpRequest request)
    {
        string[] texts = UsesCookies(request)
            ? [request.Cookies[_writeCookie] ?? "", request.Cookies[_readCookie] ?? ""]
            : request.Headers[_header!].ToString().Split(',', StringSplitOptions.TrimEntries);

        // Overlapping requests on many partitions can bring more than fit. A full session reads linearizably.
        StoreSession merged = new();
        foreach (string text in texts.Where(text => text.Length > 0))
        {
            foreach (StorePosition position in (_signer?.Verify(text) ?? SessionToken.Parse(text)).Positions)
            {
                merged.Observe(position);
            }
        }

        return merged.Token;
    }

    public void Write(HttpContext context, StoreSession session, SessionToken received)
    {
        if (session.Token is not { IsEmpty: false } token)
        {
            return;
        }

        string text = _signer?.Sign(token) ?? token.ToString();
        if (_header is not null)
        {
            context.Response.Headers[_header] = text;
        }

        if (UsesCookies(context.Request) && !token.Equals(received))
        {
            context.Response.Cookies.Append(
                session.HasWritten ? _writeCookie : _readCookie, text, _options.Cookie.Build(context));
        }
    }

    public void ClearCookies(HttpContext context)
    {
        if (UsesCookies(context.Request))
        {
            // Some clients honor only the last deletion of a response, but all of them store an empty value.
            context.Response.Cookies.Append(_readCookie, "", _options.Cookie.Build(context));
            context.Response.Cookies.Delete(_writeCookie, _options.Cookie.Build(context));
        }
    }

    private bool UsesCookies(HttpRequest request) =>
        _options.UseCookie && (_header is null || !request.Headers.ContainsKey(_header));
}
