using System.Text;

namespace Replication.Cli.Output;

/// <summary>Switches the output to UTF-8 until it is disposed.</summary>
/// <remarks>A legacy code page, the default on Windows, prints most characters of keys and values as '?'.</remarks>
internal sealed class Utf8Console : IDisposable
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false);
    private readonly Encoding? _previous;

    public Utf8Console()
    {
        Encoding current = Console.OutputEncoding;
        if (current.CodePage == Utf8.CodePage)
        {
            return;
        }

        if (TrySet(Utf8))
        {
            _previous = current;
        }
        else
        {
            Console.SetOut(new StreamWriter(Console.OpenStandardOutput(), Utf8) { AutoFlush = true });
            Console.SetError(new StreamWriter(Console.OpenStandardError(), Utf8) { AutoFlush = true });
        }
    }

    /// <summary>Restores the code page, which this process shares with its shell.</summary>
    public void Dispose()
    {
        if (_previous is not null)
        {
            _ = TrySet(_previous);
        }
    }

    private static bool TrySet(Encoding encoding)
    {
        try
        {
            Console.OutputEncoding = encoding;
            return true;
        }
        catch (IOException)
        {
            // A Windows service has no console.
            return false;
        }
    }
}
