using System.CommandLine;
using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Replication.Cli.Settings;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Signs a bearer token, so that a policy can be tried without an identity provider.</summary>
internal static class TokenCommand
{
    private static readonly Argument<string> Subject = CommandLine.Argument("SUBJECT", "the caller's name", Text);

    private static readonly Option<string> Key =
        CommandLine.Option("--key", "PATH", "the signing key from 'certs' (certs/token.key)", SettingText.Path);

    private static readonly Option<string> Issuer = CommandLine.Option("--issuer", "TEXT", "the issuer (dev)", Text);

    private static readonly Option<string> Audience =
        CommandLine.Option("--audience", "TEXT", "the audience (replication)", Text);

    private static readonly Option<Claim[]> Claims = CommandLine.Option<Claim[]>(
        "--claims", "NAME=VALUE,...", "further claims", text => [.. SettingText.Names(text).Select(ParseClaim)]);

    private static readonly Option<TimeSpan?> Ttl =
        CommandLine.Option<TimeSpan?>("--ttl", "DURATION", "time until it expires (1h)", text => StoreText.Ttl(text));

    public static Command Create() =>
        new Command("token", "Create a development bearer token.") { Subject, Key, Issuer, Audience, Claims, Ttl }
            .Runs(parsed => Task.FromResult(Execute(parsed)));

    private static ExitCode Execute(ParseResult parsed)
    {
        string path = parsed.GetValue(Key) ?? Path.Combine("certs", "token.key");
        DateTime expires = TimeProvider.System.GetUtcNow().UtcDateTime + (parsed.GetValue(Ttl) ?? new(1, 0, 0));
        string token;
        try
        {
            using ECDsa key = ECDsa.Create();
            key.ImportFromPem(BoundedInput.ReadText(path));
            token = new JsonWebTokenHandler().CreateToken(new SecurityTokenDescriptor
            {
                Subject = new([new Claim("sub", parsed.GetRequiredValue(Subject)), .. parsed.GetValue(Claims) ?? []]),
                Issuer = parsed.GetValue(Issuer) ?? "dev",
                Audience = parsed.GetValue(Audience) ?? "replication",
                Expires = expires,
                SigningCredentials = new(new ECDsaSecurityKey(key), SecurityAlgorithms.EcdsaSha256),
            });
        }
        catch (Exception e) when (
            e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw new NodeException(
                ExitCode.BadCertificate, $"--key {path} must be the token.key of 'replication certs': {e.Message}", e);
        }

        if (parsed.GetValue(CommandLine.Json))
        {
            ReportLine.Write(new() { ["token"] = token, ["expires"] = expires });
        }
        else
        {
            Console.WriteLine(token);
        }

        return ExitCode.Stopped;
    }

    private static string Text(string text) => text.Length > 0 ? text : throw new FormatException("text is expected");

    private static Claim ParseClaim(string text) => text.Split('=', 2, StringSplitOptions.TrimEntries)
        is [not ("" or "sub" or "iss" or "aud" or "exp" or "nbf" or "iat") and var name, var value]
        ? new Claim(name, value)
        : throw new FormatException("NAME=VALUE is expected, for claims other than sub, iss, aud, exp, nbf and iat");
}
