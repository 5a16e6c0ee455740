using System.Text;

namespace Replication.Codecs;

/// <summary>Rejects invalid text, which the default encoding would silently replace with U+FFFD.</summary>
internal static class StrictText
{
    public static UTF8Encoding Utf8 { get; } = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);
}
