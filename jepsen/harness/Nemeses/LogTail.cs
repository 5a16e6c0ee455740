namespace Harness.Nemeses;

/// <summary>What a node has logged since this object was created.</summary>
internal sealed class LogTail(string path)
{
    private readonly long _start = new FileInfo(path).Length;
    private readonly string _path = path;

    public bool Contains(string text)
    {
        using FileStream log = new(_path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        log.Position = _start;
        using StreamReader reader = new(log);
        return reader.ReadToEnd().Contains(text, StringComparison.Ordinal);
    }
}
