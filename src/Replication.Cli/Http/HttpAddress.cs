using System.Net;
using Replication.Parsing;

namespace Replication.Cli.Http;

/// <summary>The value of <c>--http</c>.</summary>
internal sealed record HttpAddress(IPEndPoint EndPoint, bool UsesTls)
{
    /// <summary>Parses <c>IP:PORT</c>, with or without <c>http://</c> or <c>https://</c> before it.</summary>
    /// <exception cref="FormatException">The text is not such an address.</exception>
    public static HttpAddress Parse(string text)
    {
        try
        {
            return text.Trim().TrimEnd('/').Split("://") switch
            {
                [var plain] => new(SettingText.EndPoint(plain), UsesTls: false),
                [var scheme and ("http" or "https"), var rest] => new(SettingText.EndPoint(rest), scheme == "https"),
                _ => throw new FormatException(),
            };
        }
        catch (FormatException e)
        {
            throw new FormatException(
                "IP:PORT or https://IP:PORT is expected, such as 127.0.0.1:8080 or https://0.0.0.0:8443", e);
        }
    }
}
